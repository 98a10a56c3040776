#![expect(clippy::disallowed_methods, reason = "manifests are the machine's")]

use crate::{Project, STORIES, Selection};
use programs::cluster::{Check, Cluster, Cure, Needs, Objects, Reason, Setup, Stage, Topology};
use scenarios::scenario::Scenario;
use sim::plan::Plan;
use std::path::Path;

const API: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 3
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      initContainers: [{name: wait, image: busybox, command: ['true']}]
      containers:
        - name: api
          image: python
          command: [python3, app.py, '--token=$(TOKEN)', '--bind=$(IP)']
          ports: [{name: web, containerPort: 8080}]
          livenessProbe: {httpGet: {path: /health, port: web}}
          env:
            - {name: TOKEN, valueFrom: {secretKeyRef: {name: api, key: token}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: exporter, image: example/exporter}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: api}, ports: [{port: 80, targetPort: web}]}
---
apiVersion: v1
kind: Secret
metadata: {name: api}
data: {token: c2VjcmV0LTQ3MTEK}
";

fn plan(project: &Project, folder: &Path) -> (String, Plan) {
    let (text, stack) = (project.scenario(folder), programs::Hosting::new(programs::Alone, Vec::new()));
    let scenario = Scenario::parse(text.as_bytes(), &folder.join("made.toml").display().to_string(), &stack);
    let scenario = scenario.unwrap_or_else(|error| panic!("{}\n{text}", error.render(false)));
    (text, scenarios::planner::plan(&scenario, &stack, None, 0, &[]).unwrap())
}

/// The scenario, the plan and the notes for `manifest` with `patch`, or the error.
fn imported(manifest: &str, patch: &str) -> Result<(String, Plan, String), String> {
    let folder = tempfile::tempdir().unwrap();
    let [file, other] = ["k8s.yaml", "patch.yaml"].map(|name| folder.path().join(name));
    std::fs::write(&file, manifest).and_then(|()| std::fs::write(&other, patch)).unwrap();
    let project = Project::read(&file, &Selection { files: vec![other], ..Selection::default() })
        .map_err(|error| format!("{error:#}"))?;
    let (text, plan) = plan(&project, folder.path());
    Ok((text, plan, project.notes.join("\n")))
}

fn objects(manifest: &str, patch: &str) -> Objects {
    Setup::of(&imported(manifest, patch).unwrap().1).unwrap().objects
}

#[test]
fn containers_become_roles_and_selectors_are_resolved() {
    let found = objects(API, "");
    let containers = &found.workloads[0].containers;
    assert_eq!(
        Vec::from_iter(containers.iter().map(|one| (one.role.as_str(), one.stage))),
        [("api-wait", Stage::Init), ("api", Stage::Main)]
    );
    assert!(matches!(containers[1].liveness.as_ref().unwrap().check, Check::Http { port: 8080, .. }));
    assert_eq!(found.port_of("api"), Some(8080));
    assert!(imported(API, "").unwrap().2.contains("api-exporter is left out"));
    assert_eq!(objects(&format!("\u{feff}{}", API.trim_end().replace('\n', "\r\n")), ""), found);
}

#[test]
fn a_secret_stays_in_its_manifest() {
    let (text, plan, _) = imported(API, "").unwrap();
    assert!(!text.contains("4711") && !scenarios::plan_file::write(&plan).contains("4711"), "{text}");
    assert!(plan.revealed_settings()["api.run"].contains("secret-4711"));
}

#[test]
fn a_broken_file_gets_its_line_and_the_cause() {
    for (from, to, error) in [
        (
            "replicas: 3",
            "replicas: many",
            ":5: `spec.replicas` of the Deployment `api` must be a whole number",
        ),
        ("port: web}}", "port: www}}", ":16: `spec.template.spec.containers.0.livenessProbe.httpGet.port`"),
        ("c2VjcmV0LTQ3MTEK", "'!'", ":30: `data.token` of the Secret `api` isn't Base64"),
        (
            "          image: python\n",
            "",
            ":12: `spec.template.spec.containers.0.image` of the Deployment `api` is missing",
        ),
        ("  replicas: 3", "\treplicas: 3", "k8s.yaml:5: "),
    ] {
        let found = imported(&API.replace(from, to), "").unwrap_err();
        assert!(found.contains(error), "{found}");
    }
}

#[test]
fn operators_and_their_objects_are_named_and_left_out() {
    let operator = "\
{apiVersion: v1, kind: Pod, metadata: {name: operator}, spec: {serviceAccountName: boss, containers: [{name: a, image: python, command: [python3]}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: boss}, subjects: [{kind: ServiceAccount, name: boss}]}
---
{apiVersion: db.example.com/v1, kind: Cluster, metadata: {name: db}}";
    let (.., notes) = imported(API, operator).unwrap();
    assert!(
        notes.contains("operator is left out: it has rights at the API server")
            && notes.contains("Cluster/db"),
        "{notes}"
    );
}

#[test]
fn a_binding_gives_rights_only_to_the_account_of_its_namespace() {
    let is_left_out = |namespace: &str| {
        let other = format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: other, namespace: shop}}, spec: {{containers: [{{name: a, image: python, command: [python3]}}]}}}}\n---\n\
             {{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {{name: b, namespace: {namespace}}}, subjects: [{{kind: ServiceAccount, name: default}}]}}"
        );
        imported(&API.replace("    spec:\n", "    spec:\n      serviceAccountName: api\n"), &other)
            .unwrap()
            .2
            .contains("other is left out")
    };
    assert_eq!(["shop", "tools"].map(is_left_out), [true, false]);
}

#[test]
fn an_entrance_without_endpoints_is_an_error() {
    let service = |spec: &str| {
        imported(&API.replace("spec: {selector: {app: api}, ports: [{port: 80, targetPort: web}]}", spec), "")
    };
    for (spec, error) in [
        (
            "selector: {app: apy}, ports: [{port: 80}]",
            ":25: `spec.selector` of the Service `shop` matches no pods",
        ),
        (
            "selector: {app: api}, ports: [{port: 80, targetPort: www}]",
            "`spec.ports.0.targetPort` of the Service `shop` names no port",
        ),
    ] {
        let found = service(&format!("spec: {{type: LoadBalancer, {spec}}}")).unwrap_err();
        assert!(found.contains(error), "{found}");
        assert!(service(&format!("spec: {{{spec}}}")).is_ok());
    }
}

#[test]
fn the_patch_of_a_cure_makes_the_change_that_was_tried() {
    let by_zone = |role| Cure::Spread(role, Topology::Zone);
    for cure in [
        by_zone,
        Cure::PreStop,
        Cure::Readiness,
        Cure::ShallowProbes,
        Cure::Startup,
        Cure::Budget,
        Cure::Surge,
    ] {
        let (manifest, cure) = (API.replace("replicas: 3", "replicas: 4"), cure("api".to_owned()));
        let mut tried = objects(&manifest, "");
        let patch = cure.apply(&mut tried).unwrap();
        assert_eq!(objects(&manifest, &patch), tried, "{patch}");
    }
}

#[test]
fn each_story_has_a_source_and_a_fix_that_changes_it() {
    for story in STORIES {
        let objects = |name: &str| {
            Setup::of(
                &plan(&Project::read(Path::new(name), &Selection::default()).unwrap(), Path::new(".")).1,
            )
            .unwrap()
            .objects
        };
        assert_ne!(objects(story.name), objects(&format!("{}-fixed", story.name)));
        assert!(story.why().contains("Source: "), "{}", story.name);
    }
}

#[test]
fn stand_ins_replace_only_an_application_that_cannot_run() {
    let other = "{apiVersion: v1, kind: Pod, metadata: {name: search}, spec: {containers: [{name: a, image: example/search}]}}";
    let modes = |manifest: &str| {
        let (_, plan, _) = imported(manifest, other).unwrap();
        ["api", "api-wait", "search"].map(|role| {
            let mode = plan.settings.get(&format!("{role}.stand-in")).map_or("never", String::as_str);
            if plan.nodes.iter().any(|node| node.role == role) { mode.to_owned() } else { "gone".to_owned() }
        })
    };
    assert_eq!(modes(&API.replace("app.py", "-c")), ["never", "fallback", "gone"]);
    assert_eq!(modes(API), ["fallback", "fallback", "always"], "`app.py` may be only in its image");
    assert_eq!(
        modes(&API.replace("python3", "/app/server").replace("python", "example/api")),
        ["always", "gone", "always"]
    );
}

#[test]
fn a_chart_gets_the_dependencies_that_are_beside_it() {
    let folder = tempfile::tempdir().unwrap();
    let shop = "name: shop\ndependencies: [{name: db, version: 1.x}, {name: kept}, {name: far}]";
    let files = [
        ("shop/Chart.yaml", shop),
        ("shop/charts/kept-1.0.tgz", ""),
        ("shop/values.yaml", "a: 1"),
        (
            "db/Chart.yaml",
            "name: db\nversion: 2.0.0\ndependencies: [{name: common, repository: 'file://../lib/c'}]",
        ),
        ("lib/c/Chart.yaml", "name: common\nversion: 3.0.0"),
    ];
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).and_then(|()| std::fs::write(&path, text)).unwrap();
    }
    let completed = super::chart::Completed::of(&folder.path().join("shop")).unwrap().unwrap();
    let (copy, notes) = (completed.folder.clone(), completed.notes());
    assert!(notes[0].ends_with(": common, db") && notes[1].ends_with("left out: far"), "{notes:?}");
    let linked = ["values.yaml", "charts/kept-1.0.tgz", "charts/db/charts/common/Chart.yaml"];
    assert!(linked.iter().all(|name| copy.join(name).is_file()));
    let listing = std::fs::read_to_string(copy.join("Chart.yaml")).unwrap();
    assert!(listing.contains("2.0.0") && !listing.contains("far"), "{listing}");
    drop(completed);
    assert!(!copy.exists());
    assert!(
        files.iter().all(|(name, text)| std::fs::read_to_string(folder.path().join(name)).unwrap() == *text)
    );
}

/// A Deployment with a Service at `port`. `spec` and `pod` are further keys, and `container` those of its container.
fn deployment(name: &str, port: u16, [spec, pod, container]: [&str; 3]) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{{spec} selector: {{matchLabels: {{app: {name}}}}}, \
         template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{{pod} containers: [{{{container} name: a, image: example/{name}}}]}}}}}}}}\n---\n\
         {{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{selector: {{app: {name}}}, ports: [{{port: {port}}}]}}}}\n---\n"
    )
}

fn started(manifest: &str) -> Cluster {
    Setup::of(&imported(manifest, "").unwrap().1).unwrap().started(0)
}

/// The numbers of pods with a host, of their hosts, and of their zones.
fn spread(cluster: &Cluster) -> [usize; 3] {
    let hosts = || cluster.pods.iter().filter_map(|pod| Some(&cluster.hosts[pod.host?]));
    let distinct = |names: Vec<&String>| std::collections::BTreeSet::from_iter(names).len();
    [
        hosts().count(),
        distinct(hosts().map(|host| &host.name).collect()),
        distinct(hosts().map(|host| &host.zone).collect()),
    ]
}

const MOUNT: [&str; 2] = [
    "volumes: [{name: v, persistentVolumeClaim: {claimName: c}}],",
    "volumeMounts: [{name: v, mountPath: /v}],",
];

fn claim(spec: &str) -> String {
    format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: c}}, spec: {{{spec}}}}}")
}

#[test]
fn selectors_and_shared_claims_keep_pods_together_and_no_cure_spreads_them() {
    let zones = "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [\
        {matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [a, b]}]}]}}},";
    let few = "topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, minDomains: 4, labelSelector: {}}],";
    for (pod, container, mode, expected, is_curable) in [
        ("", "", "", [4, 4, 3], true),
        ("nodeSelector: {topology.kubernetes.io/zone: a},", "", "", [4, 2, 1], false),
        (zones, "", "", [4, 4, 2], true),
        ("nodeName: big,", "", "", [4, 1, 1], false),
        (few, "", "", [3, 3, 3], false),
        (MOUNT[0], MOUNT[1], "ReadWriteOnce", [4, 1, 1], false),
        (MOUNT[0], MOUNT[1], "ReadWriteMany", [4, 4, 3], true),
    ] {
        let mut cluster = started(
            &(deployment("web", 80, ["replicas: 4,", pod, container])
                + &claim(&format!("accessModes: [{mode}]"))),
        );
        assert_eq!(spread(&cluster), expected, "{pod} {mode}");
        let patch = Cure::Spread("web".to_owned(), Topology::Zone).apply(&mut cluster.objects);
        assert_eq!(patch.is_some(), is_curable, "{pod} {mode}");
    }
}

#[test]
fn a_drain_is_refused_by_a_budget_without_numbers_and_strands_local_volumes_and_bare_pods() {
    let drained = |manifest: &str| {
        let mut cluster = started(manifest);
        let pod = cluster.pods[0].clone();
        cluster.hosts[pod.host.unwrap()].is_cordoned = true;
        let result = cluster.evict(pod.id);
        cluster.settle();
        result.map(|()| cluster.ready(0))
    };
    let (web, stored) = (deployment("web", 80, [""; 3]), deployment("web", 80, ["", MOUNT[0], MOUNT[1]]));
    let budget =
        "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: none}, spec: {selector: {}}}";
    assert_eq!(drained(&(web + budget)), Err("none".to_owned()));
    assert_eq!(drained(&(stored.clone() + &claim("storageClassName: gp3"))), Ok(1));
    assert_eq!(drained(&(stored + &claim("storageClassName: local-path"))), Ok(0));
    assert_eq!(
        drained(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: example/a}]}}"
        ),
        Ok(0)
    );
}

#[test]
fn a_rollout_of_argo_has_its_weights_and_its_delay() {
    let steps = |strategy: &str| {
        let rollout = deployment("web", 80, [&format!("strategy: {strategy},"), "", ""])
            .replace("apps/v1, kind: Deployment", "argoproj.io/v1alpha1, kind: Rollout");
        let steps = Setup::of(&imported(&rollout, "")?.1).unwrap().objects.workloads[0].steps.clone();
        Ok::<_, String>((steps.weights, steps.scale_down_seconds))
    };
    assert_eq!(
        steps("{canary: {steps: [{setWeight: 20}, {pause: {}}, {setWeight: 60}]}}"),
        Ok((vec![20, 60], None))
    );
    assert_eq!(steps("{blueGreen: {activeService: web}}"), Ok((vec![], Some(30))));
    let routed = "{canary: {scaleDownDelaySeconds: 5, trafficRouting: {maxTrafficWeight: 1000}, steps: [{setWeight: 250}]}}";
    assert_eq!(steps(routed), Ok((vec![25], Some(5))));
    assert!(steps("{canary: {steps: [{setWeight: 101}]}}").unwrap_err().contains("must be at most 100"));
}

#[test]
fn a_volume_belongs_to_its_pod_its_host_or_a_storage_system() {
    use programs::cluster::Volume;
    let sources =
        ["emptyDir: {}", "ephemeral: {}", "hostPath: {path: /srv/db}", "nfs: {server: nas, path: /db}"];
    let volumes = sources.map(|source| {
        let parts = [
            "",
            &format!("volumes: [{{name: v, {source}}}],"),
            "volumeMounts: [{name: v, mountPath: /data}],",
        ];
        objects(&deployment("db", 5432, parts), "").workloads[0].volume
    });
    assert_eq!(volumes, [Volume::Pod, Volume::Pod, Volume::Host, Volume::Storage]);
}

#[test]
fn a_rollout_of_argo_is_a_workload_that_a_patch_names() {
    let rollout = deployment("web", 80, [""; 3])
        .replace("apps/v1, kind: Deployment", "argoproj.io/v1alpha1, kind: Rollout");
    let patch = Cure::SecondReplica("web".to_owned()).apply(&mut objects(&rollout, "")).unwrap();
    assert!(
        patch.contains("kind: Rollout") && objects(&rollout, &patch).workloads[0].replicas == 2,
        "{patch}"
    );
}

#[test]
fn the_way_follows_names_and_takes_in_what_nothing_names() {
    let manifest = [
        deployment("carts", 80, ["", "", "env: [{name: DSN, value: 'mysql://web:pw@db/web'}],"]),
        deployment("db", 7000, ["", "", "env: [{name: DATABASE, value: web}],"]),
        deployment("web", 80, ["", "", "args: [--carts, 'http://carts.default.svc'],"]),
        deployment("search", 80, [""; 3]),
    ]
    .concat();
    let ways = |objects: &Objects, needs: &Needs| {
        let entrances = objects.entrances(needs);
        let stops = entrances.iter().flat_map(|entrance| objects.way(entrance, &entrances, needs));
        Vec::from_iter(stops.map(|stop| (stop.roles.concat(), stop.reason)))
    };
    let expected = |stops: &[(&str, Reason)]| {
        Vec::from_iter(stops.iter().map(|(role, reason)| ((*role).to_owned(), *reason)))
    };
    let (guessed, [carts, db]) = (objects(&manifest, ""), [("carts", Reason::Named), ("db", Reason::Named)]);
    assert_eq!(
        ways(&guessed, &Needs::new()),
        expected(&[("web", Reason::Guessed), carts, db, ("search", Reason::Guessed)])
    );
    assert!(imported(&manifest, "").unwrap().2.contains("the entrance is a guess: web"));
    assert_eq!(
        Vec::from_iter(guessed.workloads.iter().map(|one| one.may_keep_data)),
        [false, true, false, false]
    );

    let exposed =
        objects(&manifest, "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort}}");
    let web = ("web", Reason::Exposed);
    assert_eq!(ways(&exposed, &Needs::new()), expected(&[web, carts, db, ("search", Reason::Unnamed)]));
    let needs = [("web".to_owned(), vec!["db".to_owned()])].into();
    assert_eq!(ways(&exposed, &needs), expected(&[web, ("db", Reason::Stated)]));
}

#[test]
fn layouts_of_flux_and_argo_get_the_command_that_renders_them() {
    for (object, command) in [
        (
            "kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, spec: {path: ./apps}",
            "flux build kustomization shop --path ./apps",
        ),
        (
            "helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {chart: {spec: {chart: web}}}",
            "helm template shop web --repo",
        ),
        (
            "argoproj.io/v1alpha1, kind: Application, spec: {source: {repoURL: r, path: p}}",
            "argocd app manifests shop",
        ),
    ] {
        let error = imported(&format!("{{apiVersion: {object}, metadata: {{name: shop}}}}"), "").unwrap_err();
        assert!(error.contains(command), "{error}");
    }
}

fn is_installed(program: &str) -> bool {
    let is_there = crate::build::tools::is_installed(program);
    if !is_there {
        crate::skip::skip(format!("`{program}` isn't installed"));
    }
    is_there
}

fn write_all(folder: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).and_then(|()| std::fs::write(&path, text)).unwrap();
    }
}

fn objects_at(folder: &Path, files: &[&Path]) -> Objects {
    let selection =
        Selection { files: files.iter().map(|file| file.to_path_buf()).collect(), ..Selection::default() };
    Setup::of(&plan(&Project::read(folder, &selection).unwrap(), folder).1).unwrap().objects
}

#[test]
fn a_patch_applies_in_an_overlay_with_a_namespace_and_a_prefix() {
    if !is_installed("kubectl") {
        return;
    }
    let (folder, overlay) =
        (tempfile::tempdir().unwrap(), "namespace: live\nnamePrefix: prod-\nresources: [../base]\n");
    let base = deployment("web", 80, [""; 3]).replace("{name: web}", "{name: web, namespace: shop}");
    write_all(
        folder.path(),
        &[
            ("base/kustomization.yaml", "resources: [a.yaml]"),
            ("base/a.yaml", &base),
            ("prod/kustomization.yaml", overlay),
        ],
    );
    let prod = folder.path().join("prod");
    let mut tried = objects_at(&prod, &[]);
    let cures = [Cure::SecondReplica, Cure::Readiness, Cure::PreStop].map(|cure| cure("prod-web".to_owned()));
    let patch =
        programs::cluster::Patch::from_iter(cures.iter().map(|cure| cure.change(&mut tried).unwrap()));
    write_all(&prod, &[("patch.yaml", &patch.to_string())]);
    assert_eq!(objects_at(&prod, &[&prod.join("patch.yaml")]), tried, "{patch}");
    write_all(&prod, &[("kustomization.yaml", &format!("{overlay}patches: [{{path: patch.yaml}}]"))]);
    assert_eq!(objects_at(&prod, &[]), tried, "{patch}");
}

#[test]
fn a_patch_becomes_the_values_that_a_chart_has() {
    if !is_installed("helm") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let one = |name: &str| {
        deployment(name, 80, [&format!("replicas: {{{{ .Values.{name}.replicaCount }}}},"), "", ""])
            .replace("{{{", "{ {{")
    };
    let files = [
        ("shop/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}"),
        ("shop/values.yaml", "{api: {replicaCount: 1}, web: {replicaCount: 1}}"),
        ("shop/templates/all.yaml", &(one("api") + &one("web"))),
    ];
    write_all(folder.path(), &files);
    let chart = folder.path().join("shop");
    let mut objects = objects_at(&chart, &[]);
    let cures = [Cure::SecondReplica, Cure::Readiness].map(|cure| cure("web".to_owned()));
    let patch =
        programs::cluster::Patch::from_iter(cures.iter().map(|cure| cure.change(&mut objects).unwrap()));
    let text = crate::as_values(&chart, &[], &patch.to_string()).unwrap();
    let (values, rest) = text.split_once("---\n").unwrap();
    assert!(
        values.ends_with("\nweb: {replicaCount: 2}\n")
            && rest.contains("readinessProbe")
            && !rest.contains("replicas"),
        "{text}"
    );
}
