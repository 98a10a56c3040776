"""Compares the schema for editors with `hogwash check`, on generated files: `schema.py PROGRAM FOLDER`.

Each file is a valid scenario with one key changed: to values of every type, and to numbers at and past the schema's limits.
The schema must accept what `check` accepts, and refuse the numbers that `check` refuses for their size.
"""
import copy, json, os, subprocess, sys
import jsonschema

program, folder = sys.argv[1:]
schema = json.loads(subprocess.run([program, "list", "--schema"], check=True, capture_output=True).stdout)
SCENARIO = {
    "name": "a/b",
    "duration": "10s",
    "nodes": {"queue": {"count": 3}, "own": {"run": "true"}},
    "workload": {"clients": 1, "rate": "1/s", "step": [{"at": "1s", "rate": "2/s"}]},
    "fault": [{"at": "1s", "for": "1s", "inject": {"crash": {"role": "queue"}}}],
    "variant": [{"name": "v"}],
}
VALUES = [0, 1, 3, 0.5, True, "true", "3", "1s", "5/s", "any", "1..2", "own", "queue", "held", "1MiB", ["a"], {"a": 1}]


def forms(schema):
    """The alternatives of a schema."""
    return [form for one in schema["anyOf"] for form in forms(one)] if "anyOf" in schema else [schema]


def places(schema, path):
    """Each key with its schema. Variants repeat the scenario's keys, and roles each other's."""
    yield path, schema
    for form in forms(schema):
        if form.get("type") == "array" and form.get("items", {}).get("type") == "object":
            yield from places(form["items"], path + [0])
        for name, inner in form.get("properties", {}).items():
            if path[:1] != ["variant"] or len(path) < 3:
                if path != ["nodes"] or name == "queue":
                    yield from places(inner, path + [name])
        if path == ["nodes"]:
            yield from places(form["additionalProperties"], path + ["own"])


def changed(path, value):
    scenario = table = copy.deepcopy(SCENARIO)
    fault = scenario["fault"][0]
    if path[:3] == ["fault", 0, "inject"] and len(path) > 4:
        kind = forms(forms(schema["properties"]["fault"]["items"]["properties"]["inject"])[0]["properties"][path[3]])[-1]
        fault["inject"] = {path[3]: {name: "any" for name in kind["required"]} | ({} if "from" in kind["required"] else {"role": "queue"})}
    if path[:3] == ["fault", 0, "after"]:
        del fault["at"]
        fault["after"] = {"load": "queue"} if path[-1] in ("share", "lasts") else {"boot": "queue"}
    for name in path[:-1]:
        if isinstance(table, dict) and not isinstance(table.get(name), (dict, list)):
            table[name] = {}
        table = table[name]
    table[path[-1]] = value
    return scenario


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(name)} = {toml(inner)}" for name, inner in value.items()) + "}"
    return "[" + ", ".join(map(toml, value)) + "]" if isinstance(value, list) else json.dumps(value)


cases = []
for path, inner in places(schema, []):
    limits = [form[limit] for form in forms(inner) for limit in ("minimum", "maximum") if limit in form]
    numbers = [limit + step for limit in limits for step in (-1, 0, 1) if abs(limit) < 2**53]
    # The first kinds of faults stand for the targets of all.
    is_target = len(path) > 4 and path[2] == "inject" and path[3] not in ("crash", "cut")
    is_target = is_target and path[4] in ("nodes", "role", "count", "domain", "fraction", "leader-of", "follower-of", "any", "target", "from", "to")
    if path and not is_target and "load" not in path and path[-1] not in ("share", "lasts"):
        cases += [(path, value, value in numbers, changed(path, value)) for value in VALUES + numbers]
os.makedirs(folder, exist_ok=True)
for number, (_, _, _, scenario) in enumerate(cases):
    with open(f"{folder}/{number}", "w") as file:
        file.writelines(f"{name} = {toml(value)}\n" for name, value in scenario.items())
command = [os.path.abspath(program), "--message-format", "json", "check", *map(str, range(len(cases)))]
results = subprocess.run(command, cwd=folder, capture_output=True, text=True).stdout.splitlines()
assert len(results) == len(cases), "`check` answers for each file"

validator = jsonschema.Draft202012Validator(schema)
wrong, accepted = [], 0
for (path, value, is_limit, scenario), result in zip(cases, results):
    problems = [problem["message"] for problem in json.loads(result)["problems"]]
    accepted += not problems
    if not problems and not validator.is_valid(scenario):
        wrong.append(f"only `check` accepts {path} = {value!r}")
    elif is_limit and not isinstance(value, bool) and any("wrong value" in problem for problem in problems) and validator.is_valid(scenario):
        wrong.append(f"only the schema accepts {path} = {value!r}")
assert accepted > len(cases) / 10, "most files are wrong for another reason"
print(*wrong, f"schema: {len(cases)} files, {accepted} valid, {len(wrong)} judged differently", sep="\n")
sys.exit(bool(wrong))
