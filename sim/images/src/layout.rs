//! Finds an image's configuration and layers, in a folder as `docker save` writes it or in an OCI layout
//! (OCI Image Format Specification: image-layout, image-index, manifest).

use crate::{Config, invalid, resolve};
use serde_json::Value;
use std::io;
use std::path::{Path, PathBuf};

/// Maximum number of nested indexes.
const INDEXES_MAX: usize = 8;

/// The files of one image.
pub(crate) struct Parts {
    pub(crate) config: PathBuf,
    /// Lowest first.
    pub(crate) layers: Vec<PathBuf>,
}

/// Whether `folder` has layers, and isn't a root file system itself.
pub(crate) fn is_one(folder: &Path) -> bool {
    folder.join("oci-layout").is_file() || saved(folder).is_some()
}

pub(crate) fn read(folder: &Path) -> io::Result<Parts> {
    let file = |name: Option<&str>| {
        let path = name.and_then(|name| resolve(folder, Path::new(name))).filter(|path| path.is_file());
        path.ok_or_else(|| invalid(format!("its part `{}` is missing", name.unwrap_or_default())))
    };
    if let Some(images) = saved(folder) {
        let image = only(images.iter().collect(), |image| &image["RepoTags"][0])?;
        let layers = list(&image["Layers"]).iter().map(|layer| file(layer.as_str()));
        return Ok(Parts {
            config: file(image["Config"].as_str())?,
            layers: layers.collect::<Result<_, _>>()?,
        });
    }
    let blob = |descriptor: &Value| {
        file(
            descriptor["digest"]
                .as_str()
                .map(|digest| format!("blobs/{}", digest.replace(':', "/")))
                .as_deref(),
        )
    };
    let mut manifest = json(&folder.join("index.json"))?;
    for _ in 0..INDEXES_MAX {
        let Some(images) = manifest["manifests"].as_array() else {
            let layers = list(&manifest["layers"]).iter().map(blob).collect::<Result<_, _>>()?;
            return Ok(Parts { config: blob(&manifest["config"])?, layers });
        };
        let images = images.iter().filter(|image| runs_here(image)).collect();
        manifest =
            json(&blob(only(images, |image| &image["annotations"]["org.opencontainers.image.ref.name"])?)?)?;
    }
    Err(invalid("its indexes name each other without end"))
}

/// The images in `manifest.json`, if `docker save` wrote that.
fn saved(folder: &Path) -> Option<Vec<Value>> {
    let Value::Array(images) = json(&folder.join("manifest.json")).ok()? else { return None };
    images.first()?.get("Layers").is_some().then_some(images)
}

/// Attestations have the platform `unknown`.
fn runs_here(image: &Value) -> bool {
    Config::other_platform(&image["platform"]).is_none()
}

/// The one image among `images`, which may be listed under several names.
fn only(images: Vec<&Value>, name: fn(&Value) -> &Value) -> io::Result<&Value> {
    let is_same = |one: &Value, other: &Value| one["digest"].is_string() && one["digest"] == other["digest"];
    match images[..] {
        [] => Err(invalid("it has no image for linux/amd64 (build with `--platform linux/amd64`)")),
        [first, ref others @ ..] if others.iter().all(|other| is_same(first, other)) => Ok(first),
        _ => {
            let names: Vec<&str> =
                images.iter().map(|image| name(image).as_str().unwrap_or("unnamed")).collect();
            Err(invalid(format!(
                "it has several images ({}), and each needs a file of its own",
                names.join(", ")
            )))
        }
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn json(path: &Path) -> io::Result<Value> {
    serde_json::from_slice(&crate::read(path)?).map_err(|error| {
        invalid(format!("its `{}` is no JSON ({error})", path.file_name().unwrap_or_default().display()))
    })
}
