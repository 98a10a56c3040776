//! The fix for a store that loses its data with its pod: a volume claim.

use crate::objects::{Form, Kind, Objects, Strategy};
use crate::patch::{Document, Patch};
use serde_json::json;

impl Objects {
    /// Gives the workload `role` a claim for its data, which is in `folder` if that is known. `None` if no patch can.
    pub fn add_claim(&mut self, role: &str, folder: Option<&str>) -> Option<Patch> {
        let index = self.index_of(role)?;
        let workload = &mut self.workloads[index];
        let is_single = workload.kind == Kind::Deployment && workload.replicas == 1;
        let is_bare = matches!(workload.form, Form::ReplicaSet | Form::ReplicationController);
        ((workload.form == Form::Usual || is_bare) && (is_single || workload.kind == Kind::StatefulSet))
            .then_some(())?;
        let name = format!("{role}-claim").replace('_', "-");
        let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}});
        // Databases refuse the root of a volume, which has `lost+found`.
        let mount = json!({"name": name, "mountPath": folder.unwrap_or("/data"), "subPath": "data"});
        let container = json!({"name": workload.main()?.name, "volumeMounts": [mount]});
        let mut spec = json!({"template": {"spec": {"containers": [container]}}});
        workload.has_claim = true;
        if is_single && !is_bare {
            workload.strategy = Strategy::Recreate;
            spec["strategy"] = json!({"type": "Recreate", "rollingUpdate": null});
        }
        if is_single {
            spec["template"]["spec"]["volumes"] =
                json!([{"name": name, "persistentVolumeClaim": {"claimName": name}}]);
        } else {
            spec["volumeClaimTemplates"] = json!([{"metadata": {"name": name}, "spec": claim}]);
        }
        let workload = &self.workloads[index];
        let remarks = [
            Some("the volume starts empty: save the data first"),
            Some("check that `mountPath` is the folder with its data"),
            is_bare.then_some("a running pod keeps its old template: delete it afterwards"),
            (!is_single).then_some(
                "the templates are immutable: first delete the StatefulSet with `--cascade=orphan`",
            ),
        ];
        let changed =
            remarks.into_iter().flatten().fold(Document::of_workload(self, workload, spec), Document::with);
        let (namespace, _) =
            self.before_overlay(workload.declared_as().1, &workload.namespace, &workload.name);
        let head = ["v1", "PersistentVolumeClaim", namespace, &name];
        let created = is_single.then(|| Document::new(self, head, json!({"spec": claim})).created());
        Some([changed].into_iter().chain(created).collect())
    }
}
