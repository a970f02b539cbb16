//! Applications that are programs of their own: what they are, and what their file must look like to be executed.

use serde::{Deserialize, Serialize};

/// Shipped beside a program at most.
pub const MAX_FILES: usize = 100;
/// All arguments of a program together, in bytes; far below what a kernel takes.
pub const MAX_ARGUMENT_BYTES: usize = 128 << 10;
/// What a file system takes.
const MAX_NAME_BYTES: usize = 255;
const MAX_PATH_BYTES: usize = 4096;

/// An executable file that is its application's driver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// Its file name, without a directory.
    pub name: String,
    pub arguments: Vec<String>,
    /// Files that lie in its working directory.
    #[serde(default)]
    pub files: Vec<ShippedFile>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pyspark: Option<crate::PySpark>,
}

/// A file that travels with a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShippedFile {
    /// Its file name, without a directory.
    pub name: String,
    /// Of its content, in lower-case hex; empty in client mode, where it stays on the machine.
    pub sha256: String,
}

/// Why a program cannot be an application.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidProgram {
    #[error("{0:?} is no name for a file in a program's working directory")]
    FileName(String),
    #[error("two files are called {0:?}: they would lie in the same directory")]
    SameName(String),
    #[error("{0} files are shipped, and {MAX_FILES} are the most")]
    TooManyFiles(usize),
    #[error("{0:?} is not the URL or the absolute path of the script, the jar or one of its files")]
    WorkerPath(String),
    #[error("an argument holds a zero byte")]
    ZeroByte,
    #[error("the arguments are longer than {} KiB", MAX_ARGUMENT_BYTES >> 10)]
    LongArguments,
}

impl Program {
    /// The name of the directory that one of its files becomes, if that is an archive.
    pub fn unpacked_as(&self, file: &ShippedFile) -> Option<&String> {
        self.pyspark.as_ref()?.archives.get(&file.name)
    }

    /// Where a worker has the program, or the file of this name, if it is not uploaded.
    pub fn worker_path(&self, name: &str) -> Option<&str> {
        Some(self.pyspark.as_ref()?.worker_paths.get(name)?)
    }

    /// Whether the driver downloads a file, or unpacks one of its worker. Of feature level 18.
    pub fn has_fetched_files(&self) -> bool {
        self.pyspark.as_ref().is_some_and(|script| {
            script
                .worker_paths
                .iter()
                .any(|(name, path)| !path.starts_with('/') || script.archives.contains_key(name))
        })
    }

    /// Names are checked because they become paths on workers, whoever sent them.
    pub fn validate(&self) -> Result<(), InvalidProgram> {
        if self.files.len() > MAX_FILES {
            return Err(InvalidProgram::TooManyFiles(self.files.len()));
        }
        let mut names = std::collections::BTreeSet::new();
        for name in std::iter::once(&self.name)
            .chain(self.files.iter().map(|file| self.unpacked_as(file).unwrap_or(&file.name)))
        {
            if !is_file_name(name) {
                return Err(InvalidProgram::FileName(name.chars().take(MAX_NAME_BYTES).collect()));
            }
            if !names.insert(name) {
                return Err(InvalidProgram::SameName(name.clone()));
            }
        }
        for (name, path) in self.pyspark.iter().flat_map(|script| &script.worker_paths) {
            let is_absolute = path.starts_with('/') || path.contains(":/");
            let is_path = is_absolute && path.len() <= MAX_PATH_BYTES && !path.contains('\0');
            let is_archive = is_file_name(name)
                && self.files.iter().any(|file| file.name == *name && self.unpacked_as(file).is_some());
            if !is_path || !(names.contains(name) || is_archive) {
                return Err(InvalidProgram::WorkerPath(path.chars().take(MAX_NAME_BYTES).collect()));
            }
        }
        if self.arguments.iter().any(|argument| argument.contains('\0')) {
            return Err(InvalidProgram::ZeroByte);
        }
        if self.arguments.iter().map(|argument| argument.len() + 1).sum::<usize>() > MAX_ARGUMENT_BYTES {
            return Err(InvalidProgram::LongArguments);
        }
        Ok(())
    }
}

fn is_file_name(name: &str) -> bool {
    // In a private /tmp, that one is `tmp` in the working directory.
    !matches!(name, "" | "." | ".." | "tmp") && name.len() <= MAX_NAME_BYTES && !name.contains(['/', '\0'])
}

/// So many bytes from a file's beginning are enough for [`check_executable`].
pub const HEAD_BYTES: usize = 256;

/// Why the kernel of this machine would not execute a file. (A shell would take it for a script of its own, whatever it is.)
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotExecutable {
    #[error("it is empty")]
    Empty,
    #[error("it is neither a binary for Linux nor a script that begins with #!")]
    Unknown,
    #[error("its first line names no interpreter after #!")]
    NoInterpreter,
    #[error("its interpreter {0} is not there")]
    MissingInterpreter(String),
    #[error("it is a binary for another processor")]
    OtherProcessor,
}

impl NotExecutable {
    /// Whether another machine may well execute it.
    pub fn is_about_this_machine(&self) -> bool {
        matches!(self, Self::MissingInterpreter(_) | Self::OtherProcessor)
    }

    /// A way out.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Empty | Self::Unknown | Self::NoInterpreter => {
                "a script's first line names its interpreter: #!/bin/sh"
            }
            Self::MissingInterpreter(_) => {
                "correct its first line, or install the interpreter where the program runs"
            }
            Self::OtherProcessor => "build it for the machine that it shall run on",
        }
    }
}

/// Whether the kernel of this machine would execute a file. `head`: its first [`HEAD_BYTES`], or all of a shorter one.
pub fn check_executable(
    head: &[u8],
    interpreter_is_there: impl FnOnce(&str) -> bool,
) -> Result<(), NotExecutable> {
    if head.is_empty() {
        return Err(NotExecutable::Empty);
    }
    if let Some(rest) = head.strip_prefix(b"\x7fELF") {
        // Class and byte order, then 12 bytes up to the type, then the machine.
        let machine: Option<[u8; 2]> = rest.get(14..16).and_then(|bytes| bytes.try_into().ok());
        let machine = match rest.get(1) {
            Some(2) => machine.map(u16::from_be_bytes),
            _ => machine.map(u16::from_le_bytes),
        };
        let native = NATIVE_MACHINE.is_none_or(|native| machine == Some(native));
        return if native { Ok(()) } else { Err(NotExecutable::OtherProcessor) };
    }
    let rest = head.strip_prefix(b"#!").ok_or(NotExecutable::Unknown)?;
    let line = String::from_utf8_lossy(rest.split(|byte| *byte == b'\n').next().unwrap_or_default());
    // A carriage return is a part of the name to the kernel: "/bin/sh\r" is not there.
    let interpreter =
        line.split([' ', '\t']).find(|word| !word.is_empty()).ok_or(NotExecutable::NoInterpreter)?;
    match interpreter_is_there(interpreter) {
        true => Ok(()),
        false => Err(NotExecutable::MissingInterpreter(interpreter.escape_debug().to_string())),
    }
}

/// ELF's number of this machine's processor; `None` for one that this list does not know.
const NATIVE_MACHINE: Option<u16> = if cfg!(target_arch = "x86_64") {
    Some(62)
} else if cfg!(target_arch = "aarch64") {
    Some(183)
} else if cfg!(target_arch = "riscv64") {
    Some(243)
} else {
    None
};

#[cfg(test)]
mod tests {
    use super::*;

    fn program(name: &str, files: &[&str]) -> Program {
        let files = files.iter().map(|name| ShippedFile { name: (*name).into(), sha256: String::new() });
        Program {
            pyspark: None,
            name: name.into(),
            arguments: vec!["--".into(), "-x".into()],
            files: files.collect(),
        }
    }

    #[test]
    fn names_stay_in_the_working_directory() {
        assert_eq!(program("job.sh", &["a.csv", "-b", "ä ö"]).validate(), Ok(()));
        for bad in ["", ".", "..", "tmp", "a/b", "/etc/passwd", "a\0b", &"x".repeat(256)] {
            assert!(matches!(program(bad, &[]).validate(), Err(InvalidProgram::FileName(_))), "{bad:?}");
            assert!(matches!(program("p", &[bad]).validate(), Err(InvalidProgram::FileName(_))), "{bad:?}");
        }
        assert_eq!(program("p", &["a", "a"]).validate(), Err(InvalidProgram::SameName("a".into())));
        assert_eq!(program("p", &["p"]).validate(), Err(InvalidProgram::SameName("p".into())));
        assert_eq!(program("p", &["a"; 101]).validate(), Err(InvalidProgram::TooManyFiles(101)));
        let arguments = |arguments: Vec<String>| Program { arguments, ..program("p", &[]) }.validate();
        assert_eq!(arguments(vec!["a\0".into()]), Err(InvalidProgram::ZeroByte));
        assert_eq!(arguments(vec!["a".repeat(MAX_ARGUMENT_BYTES)]), Err(InvalidProgram::LongArguments));
    }

    /// An ELF header up to its machine, in the byte order `data`.
    fn elf(data: u8, machine: [u8; 2]) -> Vec<u8> {
        let mut head = b"\x7fELF\x02".to_vec();
        head.push(data);
        head.resize(16, 0);
        head.extend([2, 0]);
        head.extend(machine);
        head
    }

    #[test]
    fn files_are_taken_as_the_kernel_takes_them() {
        let own = NATIVE_MACHINE.unwrap_or(62);
        let check = |head: &[u8]| check_executable(head, |interpreter| interpreter.starts_with("/bin/"));
        let me = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        let native_be = elf(2, own.to_be_bytes());
        for good in [
            &elf(1, own.to_le_bytes())[..],
            &native_be,
            &me[..HEAD_BYTES],
            b"#!/bin/sh\nexit",
            b"#! \t/bin/env python3",
        ] {
            assert_eq!(check(good), Ok(()), "{:?}", String::from_utf8_lossy(good));
        }
        if NATIVE_MACHINE.is_some() {
            assert_eq!(check(&elf(1, 8u16.to_le_bytes())), Err(NotExecutable::OtherProcessor), "MIPS");
            assert_eq!(check(b"\x7fELF"), Err(NotExecutable::OtherProcessor), "cut short");
        }
        for (head, error) in [
            (&b""[..], NotExecutable::Empty),
            (b"echo hello", NotExecutable::Unknown),
            (b"MZ\x90", NotExecutable::Unknown),
            (b"#!\n/bin/sh", NotExecutable::NoInterpreter),
            (b"#!/usr/bin/python\n", NotExecutable::MissingInterpreter("/usr/bin/python".into())),
        ] {
            assert_eq!(check(head), Err(error));
        }
        let there = |interpreter: &str| interpreter == "/bin/sh";
        let error = check_executable(b"#!/bin/sh\r\nexit\r\n", there).unwrap_err();
        assert_eq!(error.to_string(), "its interpreter /bin/sh\\r is not there");
        assert!(error.is_about_this_machine() && !NotExecutable::Empty.is_about_this_machine());
    }
}
