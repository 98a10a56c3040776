//! Releases of hogwash. A baseline has the one that wrote it, and a check the one that added it.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A release that may add checks, which a patch doesn't. It is stored as `0.9.0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[non_exhaustive]
pub struct Release {
    major: u16,
    minor: u16,
}

impl Release {
    /// 0.7.0. The baselines of earlier releases count as its own.
    pub const V0_7: Self = Self { major: 0, minor: 7 };
    /// 0.8.0.
    pub const V0_8: Self = Self { major: 0, minor: 8 };
    /// 0.9.0, the first whose baselines name their release.
    pub const V0_9: Self = Self { major: 0, minor: 9 };
    /// 0.10.0.
    pub const V0_10: Self = Self { major: 0, minor: 10 };
    /// 0.11.0.
    pub const V0_11: Self = Self { major: 0, minor: 11 };
    /// 0.12.0.
    pub const V0_12: Self = Self { major: 0, minor: 12 };
    /// The release whose checks this build has. Between two releases, that is the next one.
    pub const CURRENT: Self = Self::V0_12;
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}.0", self.major, self.minor)
    }
}

impl From<Release> for String {
    fn from(release: Release) -> Self {
        release.to_string()
    }
}

impl TryFrom<String> for Release {
    type Error = String;

    fn try_from(version: String) -> Result<Self, String> {
        let mut numbers = version.split('.').map(str::parse);
        match [numbers.next(), numbers.next()] {
            [Some(Ok(major)), Some(Ok(minor))] => Ok(Self { major, minor }),
            _ => Err(format!("`{version}` isn't a version")),
        }
    }
}
