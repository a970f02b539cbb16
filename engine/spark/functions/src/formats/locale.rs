//! The option `locale` of CSV and JSON: which signs decimals have.

use super::numbers::{self, Decimal, ascii_digits};
use firesteel_spark_tree::Options;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Decimal and grouping separators as Java 17 has them, by language or by language and region. All others write `1,234.5`.
const SEPARATORS: [(char, char, &str); 7] = [
    ('.', ',', "ar-eh es-419 es-br es-bz es-cu es-do es-gt es-hn es-mx es-ni es-pa es-pe es-pr es-sv es-us"),
    (
        ',',
        '.',
        "ar-dz ar-ly ar-ma ar-tn ast az bs ca da de dsb el en-at en-be en-de en-dk en-nl en-si es eu fo fr-lu fr-ma fur fy gl hr hsb ia id \
         in is it jgo jv kkj kl km ku lb ln lo lu mgh mk ms-bn ms-id mua nl nnh pt qu-bo rn ro rw seh sg sl sr su sw-cd tr vi wo",
    ),
    (
        ',',
        '\u{a0}',
        "af agq bas be bg br cs de-at dua dyo en-fi en-se en-za eo es-cr et ewo ff fi fr-ca hu hy ka kab kea kk ksf ksh ky lt lv nb nmg nn \
         no os pl pt-ao pt-ch pt-cv pt-gq pt-gw pt-lu pt-mo pt-mz pt-pt pt-st pt-tl ru sah se shi sk smn sq sv tg tk tt tzm uk uz yav zgh",
    ),
    (',', '\u{202f}', "fr"),
    (',', '\u{2019}', "wae"),
    ('.', '\u{2019}', "de-ch de-li en-ch gsw it-ch rm"),
    ('.', '\u{a0}', "dje khq mfe ses twq xh"),
];
/// These have separators outside the Latin script.
const ARABIC_SCRIPT: &str = "ar ckb fa ks lrc mzn ps sd ur-in";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locale {
    /// A language tag such as `de-AT`.
    pub tag: String,
    /// Decimal and grouping separator. Spark has a looser parser for `en-US`.
    separators: Option<(char, char)>,
}

impl Default for Locale {
    fn default() -> Self {
        Self { tag: "en-US".to_owned(), separators: None }
    }
}

impl Locale {
    pub fn of(options: &Options) -> Self {
        let Some(tag) = options.get("locale").filter(|tag| !tag.eq_ignore_ascii_case("en-US")) else {
            return Self::default();
        };
        let lower = tag.to_lowercase();
        let mut parts = lower.split('-');
        let language = parts.next().unwrap_or_default();
        // A script has four letters, and stands before the region.
        let region = parts.find(|part| part.len() != 4).unwrap_or_default();
        let find = |name: &str| {
            let has = |names: &str| names.split(' ').any(|known| known == name);
            let found = SEPARATORS.iter().find(|(.., names)| has(names));
            found
                .map(|(point, group, _)| (*point, *group))
                .or(has(ARABIC_SCRIPT).then_some(('\u{66b}', '\u{66c}')))
        };
        let separators = find(&format!("{language}-{region}")).or_else(|| find(language));
        Self { tag: tag.clone(), separators: separators.or(Some(('.', ','))) }
    }

    pub fn is_default(&self) -> bool {
        self.separators.is_none()
    }

    pub fn decimal(&self, text: &str) -> Option<Decimal> {
        Decimal::read(&self.plain(text)?)
    }

    /// The unscaled value for a column of this precision and scale.
    #[inline]
    pub fn fitted(&self, text: &str, precision: u8, scale: i8) -> Option<i128> {
        if let Some(short) = Decimal::read_short(text).filter(|_| self.is_default()) {
            return short.fit(precision, scale);
        }
        numbers::fitted(&self.plain(text)?, precision, scale).ok()
    }

    /// The number with a point, and without groups. By default a comma means nothing, wherever it stands.
    fn plain<'a>(&self, text: &'a str) -> Option<Cow<'a, str>> {
        let Some((point, group)) = self.separators else {
            return Some(if text.contains(',') { text.replace(',', "").into() } else { text.into() });
        };

        let text = ascii_digits(text).replace('\u{2212}', "-");
        let (number, exponent) = text.split_at(text.find('E').unwrap_or(text.len()));
        let (whole, fraction) = number.split_once(point).unwrap_or((number, ""));
        let whole = whole.replace(group, "");
        let has_strays = text.contains(['+', 'e']) || whole.contains('.') || fraction.contains(['.', group]);
        (!has_strays && !number.ends_with(group)).then(|| format!("{whole}.{fraction}{exponent}").into())
    }
}
