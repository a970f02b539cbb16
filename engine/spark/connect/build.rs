//! Compiles the protocol with protox: no system protoc is needed.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=protocol");
    let mut compiler = protox::Compiler::new(["protocol"])?;
    compiler.include_imports(true).open_file("service.proto")?;
    std::fs::write(
        format!("{}/descriptors.bin", std::env::var("OUT_DIR")?),
        compiler.encode_file_descriptor_set(),
    )?;

    let descriptors = compiler.file_descriptor_set();
    // `Bytes` are parts of the message as it came: a query's nodes are read one in another, and nothing is copied.
    tonic_prost_build::configure().btree_map(".").bytes(".").compile_fds(descriptors)?;
    Ok(())
}
