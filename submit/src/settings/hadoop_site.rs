//! `core-site.xml`, `hdfs-site.xml` and `hive-site.xml`, which Spark's commands read.

use super::Property;
use firesteel_common::hadoop;
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use std::path::Path;

/// Of includes, and of variables in one value. Either may name itself.
const NESTING_MAX: usize = 20;

type Error = Box<dyn std::error::Error>;

/// All settings of a file, with those that it includes. `read` gives a file's text.
pub fn parse_site(
    path: &Path,
    read: &dyn Fn(&Path) -> Result<String, Error>,
) -> Result<Vec<Property>, Error> {
    parse(path, &read(path)?, read, 0)
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Result<String, Error> {
    let Some(found) = tag.try_get_attribute(name)? else { return Ok(String::new()) };
    Ok(quick_xml::escape::unescape(&found.value)?.trim().to_owned())
}

fn parse(
    path: &Path,
    xml: &str,
    read: &dyn Fn(&Path) -> Result<String, Error>,
    depth: usize,
) -> Result<Vec<Property>, Error> {
    if depth > NESTING_MAX {
        return Err("it includes itself".into());
    }

    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let mut properties = Vec::new();
    let [mut key, mut value, mut text] = [const { String::new() }; 3];
    loop {
        match reader.read_event()? {
            Event::Start(tag) if tag.local_name().as_ref() == "include" => {
                let href = attribute(&tag, "href")?;
                let included = path.with_file_name(href.trim_start_matches("file:"));
                let inside = reader.read_text(tag.name())?;
                let xml = match read(&included) {
                    Err(_) if inside.contains("fallback") => inside.into_inner().into_owned(),
                    xml => xml.map_err(|error| format!("{href}: {error}"))?,
                };
                properties.extend(parse(&included, &xml, read, depth + 1)?);
            }
            Event::Start(tag) if tag.name().as_ref() == "property" => {
                key = attribute(&tag, "name")?;
                value = attribute(&tag, "value")?;
            }
            Event::Start(_) => text.clear(),
            Event::Text(part) => text += &part,
            Event::CData(part) => text += &part,
            Event::GeneralRef(entity) => text += &quick_xml::escape::unescape(&format!("&{};", &*entity))?,
            Event::End(tag) => match tag.name().as_ref() {
                "name" => text.trim().clone_into(&mut key),
                "value" => text.trim().clone_into(&mut value),
                "property" if !value.is_empty() => properties
                    .push(Property { origin: path.display().to_string(), ..Property::of(&key, &value) }),
                _ => {}
            },
            Event::Eof => return Ok(properties),
            _ => {}
        }
    }
}

/// Those that are followed or refused, under Spark's names.
pub fn effective(all: &[Property], variable: impl Fn(&str) -> Option<String>) -> Vec<Property> {
    expanded(all, variable)
        .filter(|own| hadoop::has_effect(&own.key) || hadoop::is_for_hdfs(&own.key))
        .map(|own| Property { key: format!("spark.hadoop.{}", own.key), ..own })
        .collect()
}

/// With `${other.setting}` and `${env.NAME:-default}` replaced.
pub fn expanded(
    all: &[Property],
    variable: impl Fn(&str) -> Option<String>,
) -> impl Iterator<Item = Property> {
    let look_up =
        move |name: &str| match name.strip_prefix("env.").map(|name| name.split_once(":-").ok_or(name)) {
            Some(Ok((name, default))) => {
                variable(name).filter(|value| !value.is_empty()).or_else(|| Some(default.to_owned()))
            }
            Some(Err(name)) => variable(name),
            None if name == hadoop::USER => variable("USER"),
            None => all.iter().rfind(|other| other.key == name).map(|other| other.value.clone()),
        };
    let replace_first = move |value: &String| {
        let (before, rest) = value.split_once("${")?;
        let (name, after) = rest.split_once('}')?;
        Some(format!("{before}{}{after}", look_up(name)?))
    };

    all.iter().map(move |own| {
        let values = std::iter::successors(Some(own.value.clone()), &replace_first).take(NESTING_MAX);
        Property { value: values.last().unwrap_or_default(), ..own.clone() }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(xml: &str, included: &str) -> Result<Vec<String>, Error> {
        let read = |path: &Path| match path.to_str() {
            Some("conf/core-site.xml") => Ok(xml.to_owned()),
            Some("conf/more.xml") => Ok(included.to_owned()),
            _ => Err("no such file".into()),
        };
        let found = effective(&parse_site("conf/core-site.xml".as_ref(), &read)?, |_| None);
        Ok(found.iter().map(|own| format!("{}={}", own.key, own.value)).collect())
    }

    #[test]
    fn includes_attributes_and_variables_are_followed() {
        let xml = "<xi:include href='more.xml'/>
            <xi:include href='none.xml'><xi:fallback><property name='host' value='n'/></xi:fallback></xi:include>";
        let included = "<property name='fs.defaultFS' value='hdfs://${host}:${env.PORT:-1}'/>";

        assert_eq!(settings(xml, included).unwrap(), ["spark.hadoop.fs.defaultFS=hdfs://n:1"]);
        assert!(settings(xml, xml).is_err() && settings("<xi:include href='none.xml'/>", "").is_err());
    }

    #[test]
    fn settings_that_place_data_are_read() {
        let xml = "<configuration>
            <!-- <property><name>hive.metastore.uris</name><value>old</value></property> -->
            <property><name>io.file.buffer.size</name><value>1</value></property>
            <property><name>fs.s3a.endpoint</name><value/></property>
            <property><value> s3a://a&amp;b </value><name>fs.defaultFS</name></property>
        </configuration>";

        assert_eq!(settings(xml, "").unwrap(), ["spark.hadoop.fs.defaultFS=s3a://a&b"]);
    }
}
