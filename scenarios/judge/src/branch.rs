//! Work in a copy of the whole system, which leaves the original as it is.

use linux::branch::{Side, fork};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The result of `work`, or why there is none.
pub(crate) async fn in_branch<T: Serialize + DeserializeOwned>(
    work: impl Future<Output = T>,
) -> Result<T, String> {
    match fork().await.map_err(|why| why.to_string())? {
        Side::Branch(branch) => branch.end(&serde_json::to_vec(&work.await).expect("its keys are texts")),
        Side::Trunk(result) => {
            serde_json::from_slice(&result.map_err(|why| why.to_string())?).map_err(|why| why.to_string())
        }
    }
}
