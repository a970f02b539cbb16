//! `core-site.xml` and `hive-site.xml`, which Spark's commands read.

use super::Property;
use firesteel_common::hadoop;
use quick_xml::Reader;
use quick_xml::events::Event;

/// The settings that are followed or refused, under Spark's names.
pub fn parse_site(origin: &str, xml: &str) -> Result<Vec<Property>, quick_xml::Error> {
    let mut reader = Reader::from_str(xml);
    let mut properties = Vec::new();
    let [mut name, mut value, mut text] = [const { String::new() }; 3];
    loop {
        match reader.read_event()? {
            Event::Start(_) => text.clear(),
            Event::Text(part) => text += &part.decode()?,
            Event::CData(part) => text += &part.decode()?,
            Event::GeneralRef(entity) => {
                text += &quick_xml::escape::unescape(&format!("&{};", entity.decode()?))?
            }
            Event::End(tag) => match tag.name().as_ref() {
                b"name" => text.trim().clone_into(&mut name),
                b"value" => text.trim().clone_into(&mut value),
                b"property" => {
                    let value = std::mem::take(&mut value);
                    if hadoop::has_effect(&name) && !value.is_empty() {
                        properties.push(Property {
                            key: format!("spark.hadoop.{name}"),
                            value,
                            origin: origin.to_owned(),
                        });
                    }
                }
                _ => {}
            },
            Event::Eof => return Ok(properties),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn settings_that_place_data_are_read() {
        let xml = "<configuration>
            <!-- <property><name>hive.metastore.uris</name><value>old</value></property> -->
            <property><name>io.file.buffer.size</name><value>1</value></property>
            <property><name>fs.s3a.endpoint</name><value/></property>
            <property><value> s3a://a&amp;b </value><name>fs.defaultFS</name></property>
        </configuration>";

        let found = super::parse_site("core-site.xml", xml).unwrap();
        let found: Vec<_> = found.iter().map(|own| format!("{}={}", own.key, own.value)).collect();
        assert_eq!(found, ["spark.hadoop.fs.defaultFS=s3a://a&b"]);
    }
}
