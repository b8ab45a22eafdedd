//! The values of Secrets stay out of a review.

use super::*;

#[test]
#[ignore = "needs kubectl"]
fn malformed_lines_of_an_env_file_are_masked() {
    let kustomization = "secretGenerator: [{name: s, envs: [s.env], options: {disableNameSuffixHash: true}}]";
    let files = [("kustomization.yaml", kustomization), ("s.env", "A=b\n")];
    for lines in ["B: swordfish", "KEY=\"a\nMII+swordfish/A\nswordfishAQ==\nswordfishB", "B: swordfish\nB: swordfish"] {
        let report = review(&files, &[("s.env", lines)]);
        expect(&report, "swordfish", false);
        expect(&report, "(masked)", true);
    }
}

#[test]
#[ignore = "needs helm"]
fn helm_values_and_the_copies_of_credentials_are_masked() {
    let values =
        "{a: swordfish, dbPassword: barracuda, env: [{name: API_KEY, value: mackerel}], args: [--token=sturgeon]}";
    let data = "{{ range $k, $v := omit .Values `a` }}x{{ len $k }}: {{ toJson $v | quote }}, {{ end }}";
    let template = format!("{CONFIG_MAP}data: {{ {data} size: 'is {{{{ len .Values }}}}' }}");
    let edited = format!("{RELEASE}  values: {values}");
    let report = review(&[CHART, (TEMPLATE, &template), ("release.yaml", RELEASE)], &[("release.yaml", &edited)]);
    expect(&report, "data.size", true);
    for value in ["swordfish", "barracuda", "mackerel", "sturgeon"] {
        expect(&report, value, false);
    }
}

#[test]
fn the_objects_of_a_skipped_kind_are_masked_and_reviewed() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {password: swordfish}}";
    let copy = format!("{CONFIG_MAP}data: {{url: 'pg://a:swordfish@db'}}");
    let old = repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", CLAIM)]);
    let new = repository(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &copy), ("apps/b.yaml", secret)]);
    let report = compare_without(&["Secret", "PersistentVolumeClaim"], old.path(), new.path());
    expect(&report, "swordfish", false);
    expect(&report, "data loss in the cluster prod", true);
}

#[test]
#[ignore = "needs kubectl"]
fn a_secret_is_masked_even_if_the_build_only_copies_it() {
    let local = "annotations: {config.kubernetes.io/local-config: 'true'}";
    let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s, {local}}}\nstringData: {{k: VALUE}}");
    let generator = format!("secretGenerator: [{{name: s, envs: [input], options: {{{local}}}}}]\nresources: [a.yaml]");
    let map = format!("{CONFIG_MAP}data: {{k: none}}");
    for (declaration, field, input, shown) in [
        ("resources: [a.yaml, input]", "stringData.k", secret.as_str(), "barracuda"),
        (&generator, "data.k", "k=VALUE", "YmFycmFjdWRh"),
    ] {
        let source = format!("{{kind: Secret, name: s, fieldPath: {field}}}");
        let targets = "[{select: {kind: ConfigMap}, fieldPaths: [data.k]}]";
        let kustomization = format!("{declaration}\nreplacements: [{{source: {source}, targets: {targets}}}]");
        let [old, new] = ["swordfish", "barracuda"].map(|value| input.replace("VALUE", value));
        let files = [("kustomization.yaml", kustomization.as_str()), ("a.yaml", &map), ("input", &old)];
        let report = review(&files, &[("input", &new)]);
        expect(&report, "(masked)", true);
        expect(&report, shown, false);
    }
}

#[test]
fn a_secret_is_masked_as_a_key_and_around_a_variable() {
    for (value, copy, hidden) in [
        ("swordfish", "data: {swordfish: a}", "swordfish"),
        ("pg://a:swordfish@db", "data: {swordfish: 1}", "swordfish"),
        ("ab${sword}cd", "data: {a: 'ab${sword}cd'}", "sword"),
        ("ab${sword}cd", "data: {a: \"x\\nab${sword}cd\"}", "sword"),
    ] {
        let secret =
            format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\nstringData: {{password: '{value}'}}");
        let files = [("s.yaml", secret.as_str()), ("a.yaml", CONFIG_MAP)];
        let report = review(&files, &[("a.yaml", &format!("{CONFIG_MAP}{copy}"))]);
        expect(&report, "(masked)", true);
        expect(&report, hidden, false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_part_of_a_password_is_not_named_as_a_variable() {
    let flux = FLUX.replace("substituteFrom: [{kind: Secret, name: vars}]", "substitute: {A: b}");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: 'ab${sword}cd'}";
    let copy = format!("{CONFIG_MAP}data: {{a: 'ab${{sword}}cd'}}");
    let files = [("flux.yaml", flux.as_str()), ("apps/a.yaml", CONFIG_MAP)];
    let report = review(&files, &[("apps/a.yaml", &copy), ("apps/s.yaml", secret)]);
    expect(&report, "variable not set: (masked)", true);
    expect(&report.replace("password", ""), "sword", false);
}

#[test]
fn a_value_of_a_secret_in_braces_is_masked() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: old}";
    let report = review(&[("s.yaml", secret)], &[("s.yaml", &secret.replace("old", "{swordfish}"))]);
    expect(&report, "stringData.password", true);
    expect(&report, "swordfish", false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_is_masked_even_if_it_is_short_or_its_secret_fails_to_build() {
    let copy = format!("{CONFIG_MAP}data: {{a: '${{V}}'}}");
    for (value, resources) in [("swordfish", "resources: [s.yaml, absent.yaml]"), ("47119", "resources: [s.yaml]")] {
        let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: vars}}\nstringData: {{V: '{value}'}}");
        let files = [
            ("flux.yaml", FLUX),
            ("apps/a.yaml", CONFIG_MAP),
            ("s/s.yaml", &secret),
            ("s/kustomization.yaml", resources),
        ];
        let report = review(&files, &[("apps/a.yaml", &copy)]);
        expect(&report, "(masked)", true);
        expect(&report, value, false);
    }
}

#[test]
fn embedded_secrets_and_the_inputs_of_unknown_objects_are_masked() {
    let custom = "apiVersion: x.example/v1\nmetadata: {name: a}\nkind:";
    let of_k3s = custom.replace("x.example", "helm.cattle.io");
    let reader = format!("{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: settings}}]");
    for objects in [
        custom.replace("x.example", "fluxcd.controlplane.io") + " ResourceSet\nspec: {inputs: [{a: VALUE}]}",
        format!("{of_k3s} HelmChart\nspec: {{valuesContent: 'a: VALUE'}}"),
        format!("{of_k3s} HelmChartConfig\nspec: {{valuesContent: 'a: VALUE'}}"),
        CONFIG_MAP.replace('}', ", namespace: shop}") + "data: {values.yaml: 'a: VALUE'}\n---\n" + &reader,
        format!(
            "{custom} Thing\nspec: {{templates: [{{stringData: {{a: VALUE}}}}]}}\n---\n{CONFIG_MAP}data: {{a: VALUE}}"
        ),
        format!("{custom} ClusterSecret\ndata: {{a: VALUE}}"),
        format!("{custom} Thing\nspec: {{chart: db, overrides: {{a: VALUE}}}}"),
        format!("{CONFIG_MAP}data: {{a: 'https://me:VALUE@git.example'}}"),
        application_set("{plugin: {}}").replacen("spec: {", "spec: {templatePatch: 'a: VALUE', ", 1),
        "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: a},
            spec: {components: [{name: a, type: absent, properties: {a: VALUE}}]}}"
            .to_owned(),
    ] {
        let [old, new] = ["swordfish", "barracuda"].map(|value| objects.replace("VALUE", value));
        let report = review(&[("a.yaml", &old)], &[("a.yaml", &new)]);
        expect(&report, "(masked)", true);
        expect(&report, "barracuda", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_failures_of_charts_and_post_renderers_are_masked() {
    let patch = "postRenderers: [{kustomize: {patches: [{patch: '{kind: Secret, stringData: {a: barracuda}'}]}}]";
    for (template, field) in
        [(r#"{{ fail (printf "%s is weak" .Values.a) }}"#, "values: {a: barracuda}"), (CONFIG_MAP, patch)]
    {
        let report =
            review(&[("a.yaml", CLAIM)], &[CHART, (TEMPLATE, template), ("shop.yaml", &format!("{RELEASE}  {field}"))]);
        expect(&report, "(masked)", true);
        expect(&report, "barracuda", false);
    }
}

#[test]
fn a_credential_in_a_plain_manifest_is_masked() {
    let job = JOB.replace("name: a,", "name: a, env: [{name: DB_PASSWORD, value: swordfish}],");
    let report = review(&[("a.yaml", &job)], &[("a.yaml", &job.replace("swordfish", "barracuda"))]);
    expect(&report, "env[name=DB_PASSWORD].value", true);
    expect(&report, "swordfish", false);
    expect(&report, "barracuda", false);
}

#[test]
#[ignore = "needs helm"]
fn the_copy_of_a_credential_in_a_subchart_is_masked() {
    let template = format!("{CONFIG_MAP}data: {{a: '{{{{ .Values.SECRET_KEY_BASE }}}}'}}");
    let files = [
        CHART,
        ("release.yaml", RELEASE),
        ("chart/charts/db/Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}"),
        ("chart/charts/db/templates/a.yaml", &template),
    ];
    let report = review(&files, &[("chart/charts/db/values.yaml", "SECRET_KEY_BASE: barracuda7")]);
    expect(&report, "(masked)", true);
    expect(&report, "barracuda", false);
}

#[test]
#[ignore = "needs helm"]
fn a_secret_that_only_an_installation_renders_is_masked_in_an_upgrade() {
    let template = format!(
        "{{{{ if .Release.IsInstall }}}}
{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, stringData: {{a: '{{{{ .Values.seed }}}}'}}}}
{{{{ end }}}}
---
{CONFIG_MAP}data: {{b: '{{{{ .Values.seed }}}}'}}"
    );
    let files = [CHART, ("release.yaml", RELEASE), (TEMPLATE, &template), ("chart/values.yaml", "seed: swordfish")];
    let report = review(&files, &[("chart/values.yaml", "seed: barracuda")]);
    expect(&report, "data.b", true);
    expect(&report, "barracuda", false);
}

#[test]
fn the_template_of_a_secret_and_the_password_of_a_destination_are_masked() {
    let sealed = "{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: a},
        spec: {template: {data: {dsn: barracuda}}}}";
    let application = APPLICATION.replace("name: prod", "server: 'https://a:swordfish@prod.example'");
    let files = [("shop.yaml", &*application), ("apps/a.yaml", sealed)];
    let report = review(&files, &[("apps/a.yaml", &sealed.replace("barracuda", "swordfish"))]);
    expect(&report, "spec.template.data.dsn", true);
    expect(&report, "swordfish", false);
}

#[test]
#[ignore = "needs helm"]
fn a_failed_template_is_masked_without_a_review() {
    let release = format!("{RELEASE}  values: {{a: barracuda}}");
    for template in ["{{ range .Values.a }}{{ end }}", "{{ fail .Values.a }}"] {
        let root = repository(&[CHART, (TEMPLATE, template), ("shop.yaml", &release)]);
        let inventory = read_repository(&Sources { reviews: false, ..sources(root.path()) });
        let report = run(&inventory, None, &Settings::default()).unwrap().json(&inventory.coverage);
        expect(&report, "(masked)", true);
        expect(&report, "barracuda", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_name_is_masked_if_a_build_takes_it_from_a_secret() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: vars, namespace: shop},
        stringData: {V: barracuda, W: settings}}";
    let copies = format!("{CONFIG_MAP}---\n{}", CONFIG_MAP.replace("settings", "'a-${V}'"));
    let of_flux = review(&[("flux.yaml", FLUX), ("apps/s.yaml", secret)], &[("apps/a.yaml", &copies)]);
    expect(&of_flux, "ConfigMap/shop/settings", true);
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: vars}}]");
    let values = secret.replace("V: barracuda", "values.yaml: 'v: barracuda'");
    let files = [CHART, ("shop.yaml", &release), ("s.yaml", &values), (TEMPLATE, CLAIM)];
    let of_helm = review(&files, &[("chart/templates/b.yaml", &CONFIG_MAP.replace("settings", "'a-{{ .Values.v }}'"))]);
    for report in [of_flux, of_helm] {
        expect(&report, "ConfigMap/shop/a-(masked)", true);
        expect(&report, "barracuda", false);
    }
}

#[test]
fn a_token_in_place_of_the_user_of_a_url_is_masked() {
    for (url, is_masked) in [
        ("https://VALUE@git.example", true),
        ("https://VALUE:x-oauth-basic@git.example", true),
        ("ssh://git:VALUE@git.example", true),
        ("ssh://git@git.example/VALUE", false),
    ] {
        let [old, new] = ["swordfish", "barracuda"]
            .map(|value| with_options(&format!("repoURL: '{}'", url.replace("VALUE", value))));
        let report = review(&[("shop.yaml", &old), ("apps/a.yaml", CONFIG_MAP)], &[("shop.yaml", &new)]);
        expect(&report, "swordfish", !is_masked);
        expect(&report, "barracuda", !is_masked);
    }
}

#[test]
fn connection_strings_and_bearer_tokens_are_masked() {
    for (form, is_masked) in [
        ("root:VALUE@tcp(db:3306)/shop", true),
        ("root:VALUE@db:5432", true),
        ("root:VALUE@db/shop", true),
        ("Bearer VALUE", true),
        ("Basic VALUE", true),
        ("password=VALUE", true),
        ("https://ci:a/VALUE@git.example/a", true),
        ("web:VALUE@sha256:12ab", false),
        ("mailto:VALUE@example.com", false),
    ] {
        let [old, new] = ["swordfish", "barracuda"].map(|value| JOB.replace("web:1", &form.replace("VALUE", value)));
        let report = review(&[("map.yaml", &old)], &[("map.yaml", &new)]);
        expect(&report, "swordfish", !is_masked);
        expect(&report, "barracuda", !is_masked);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_escaped_value_of_a_secret_is_masked() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: vars}}]");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: vars, namespace: shop},
        stringData: {values.yaml: 'v: k3y&a b<c&d'}}";
    for function in ["urlquery", "toJson"] {
        let copy = JOB.replace("web:1", &format!("x{{{{ {function} .Values.v }}}}"));
        let report =
            review(&[CHART, ("shop.yaml", &release), ("s.yaml", secret), (TEMPLATE, JOB)], &[(TEMPLATE, &copy)]);
        expect(&report, "[name=a].image", true);
        expect(&report, "k3y", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_bytes_of_an_invalid_env_file_are_masked() {
    let files = [("kustomization.yaml", "secretGenerator: [{name: s, envs: [s.env]}]"), ("s.env", "A=b")];
    let [old, new] = [repository(&files), repository(&files)];
    std::fs::write(new.path().join("s.env"), b"A=\xe9top").unwrap();
    let report = compare(old.path(), new.path());
    expect(&report, "invalid utf8", true);
    expect(&report, "116 111 112", false);
}

#[test]
fn only_the_values_of_known_fields_are_shown() {
    let job = |field: &str| JOB.replace("name: a,", &format!("name: a, {field},"));
    let widget = |spec: &str| format!("{{apiVersion: a.example/v1, kind: A, metadata: {{name: a}}, spec: {spec}}}");
    for (object, is_shown) in [
        (format!("{CONFIG_MAP}data: {{a.xml: '<password>VALUE</password>'}}"), false),
        (format!("{CONFIG_MAP}data: {{name: VALUE}}"), false),
        (job("env: [{name: HOOK, value: 'https://chat.example/VALUE'}]"), false),
        (job("command: [mysql, -pVALUE]"), false),
        (job("livenessProbe: {httpGet: {port: 80, path: '/?a=VALUE'}}"), false),
        (widget("{license: VALUE}"), false),
        (widget("{env: {HOOK_PATH: VALUE}}"), false),
        (widget("{secretName: VALUE}"), true),
        (job("env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: VALUE}}}]"), true),
        (JOB.replace("web:1", "web:VALUE"), true),
        (CONFIG_MAP.replace('}', ", labels: {a: VALUE}}"), true),
    ] {
        let [old, new] = ["swordfish", "barracuda"].map(|value| object.replace("VALUE", value));
        expect(&review(&[("a.yaml", &old)], &[("a.yaml", &new)]), "barracuda", is_shown);
    }
}

#[test]
fn a_rejected_update_does_not_dump_the_values_around_its_field() {
    let old = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: {capacity: {storage: 1Gi},
        accessModes: [ReadWriteOnce], csi: {driver: a.example, volumeHandle: one, volumeAttributes: {p: swordfish}}}}";
    let report = review(&[("a.yaml", old)], &[("a.yaml", &old.replace("one", "two"))]);
    expect(&report, "is immutable after creation", true);
    expect(&report, "swordfish", false);
}

#[test]
fn an_assignment_in_the_name_of_an_item_is_not_part_of_a_path() {
    let new = JOB.replace("name: a,", "name: a, env: [{name: A=swordfish}],");
    expect(&review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", JOB)], &[("apps/a.yaml", &new)]), "[name=A=", false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_literal_among_the_files_of_a_generator_is_not_quoted() {
    let generator = "secretGenerator: [{name: s, files: [password=swordfish]}]";
    let report = review(&[("a.yaml", CONFIG_MAP)], &[("apps/kustomization.yaml", generator)]);
    expect(&report, "the file for the key password does not exist", true);
    expect(&report, "swordfish", false);
}

#[test]
#[ignore = "needs kubectl"]
fn the_users_value_for_the_key_of_a_secret_is_masked() {
    let objects = CONFIG_MAP.replace("settings", "'A-${V/./-}'");
    let absent = FLUX.replace("name: vars", "name: absent");
    for (files, is_secret) in [
        (&[("flux.yaml", FLUX), ("apps/vars.yaml", VARIABLES)][..], true),
        (&[("flux.yaml", &absent), ("apps/b.yaml", CLAIM)], true),
        (&[("elsewhere/vars.yaml", VARIABLES)], true),
        (&[("flux.yaml", &absent.replace("kind: Secret", "kind: ConfigMap")), ("apps/b.yaml", CLAIM)], false),
    ] {
        let roots = [repository(files), repository(&[files, &[("apps/a.yaml", &objects)]].concat())];
        let variables = || [("V".to_owned(), "barracuda.example".to_owned())].into();
        let report =
            compare_sources(roots.each_ref().map(|root| Sources { variables: variables(), ..sources(root.path()) }));
        expect(&report, "Invalid value", true);
        expect(&report, "A-(masked)", is_secret);
        expect(&report, "barracuda", !is_secret);
    }
}

#[test]
fn the_rejected_credential_of_a_custom_resource_is_masked() {
    for (key, is_shown) in
        [("password", false), ("apiToken", false), ("tokens", false), ("existingSecret", true), ("region", true)]
    {
        let properties = format!(
            "properties: {{spec: {{type: object, properties: {{{key}: {{type: string, format: uuid, pattern: '^a'}}}}}}}}"
        );
        let crd = WIDGETS.replace("type: object", &format!("type: object, {properties}"));
        let widget =
            format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: a}}, spec: {{{key}: barracuda}}}}");
        let report = review(&[("crd.yaml", &crd)], &[("a.yaml", &widget)]);
        assert_eq!(severities(&report, "must be of type uuid"), ["error"], "{report}");
        expect(&report, "barracuda", is_shown);
    }
}

#[test]
fn a_rejected_credential_is_masked_whatever_names_it() {
    const TEXT: &str = "{type: string, pattern: '^a'}";
    let map = format!("{{type: object, additionalProperties: {TEXT}}}");
    let login = "{type: object, additionalProperties: true, x-kubernetes-preserve-unknown-fields: true, enum: [{}]}";
    let items = format!("{{type: array, items: {map}}}");
    for (key, schema, value, is_shown) in [
        ("credentials", &*map, "{admin: x9081726}", false),
        ("credentials", &map, "{name: x9081726}", true),
        ("token", "{type: integer, maximum: 5}", "9081726", false),
        ("replicas", "{type: integer, maximum: 5}", "9081726", true),
        ("login", login, "{password: x9081726, user: b}", false),
        ("login", login, "{user: b, token: 9081726}", false),
        ("login", login, "{password: b, user: x9081726}", true),
        ("env", &items, "[{name: a_password, value: x9081726}]", false),
        ("env", &items, "[{name: a_region, value: x9081726}]", true),
    ] {
        let properties = format!("properties: {{spec: {{type: object, properties: {{{key}: {schema}}}}}}}");
        let crd = WIDGETS.replace("type: object", &format!("type: object, {properties}"));
        let widget =
            format!("{{apiVersion: example.com/v1, kind: Widget, metadata: {{name: a}}, spec: {{{key}: {value}}}}}");
        let report = review(&[("crd.yaml", &crd)], &[("a.yaml", &widget)]);
        assert_eq!(severities(&report, &format!("spec.{key}")), ["error"], "{report}");
        expect(&report, "9081726", is_shown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_name_of_a_kubeconfig_is_masked_in_that_of_its_cluster() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: vars, namespace: shop}, stringData: {V: barracuda}}";
    let child = FLUX.replace("name: apps", "name: remote").replace("./apps", "./remote")
        + "  kubeConfig: {secretRef: {name: 'to-${V}'}}";
    let files = [("flux.yaml", FLUX), ("apps/s.yaml", secret), ("apps/a.yaml", &child), ("remote/a.yaml", CLAIM)];
    let report = review(&files, &[("remote/b.yaml", CONFIG_MAP)]);
    expect(&report, "shop/to-(masked)", true);
    expect(&report, "barracuda", false);
}

#[test]
fn a_credential_that_a_typo_turns_into_a_key_is_masked() {
    let variable = DEPLOYMENT.replace("image: web", "image: web, env: [{name: DB_PASSWORD, value:Leak771x}]");
    let release = |values: &str| format!("{RELEASE}  values: {values}");
    for (old, new) in [
        (DEPLOYMENT.to_owned(), variable.replace("value:", "value ")),
        (DEPLOYMENT.to_owned(), variable),
        (release("{a: b}"), release("{password:Leak771x}")),
        (release("{a: b}"), release("{password: ab,Leak771x}")),
    ] {
        let report = review(&[("a.yaml", &old)], &[("a.yaml", &new)]);
        expect(&report, r#""action":"change""#, true);
        expect(&report, "Leak771x", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_password_that_looks_like_syntax_is_masked() {
    let flux = FLUX.replace("substituteFrom: [{kind: Secret, name: vars}]", "substitute: {A: b}");
    let with = |variable: &str| JOB.replace("name: a,", &format!("name: a, env: [{{{variable}}}],"));
    for (variable, shown) in [
        ("name: DB_PASSWORD, value: 'a${Zq7xT9vLw2Kp'", "cannot substitute"),
        ("name: DB_PASSWORD, value: 'a${Zq7xT9vLw2Kp}b'", "not set"),
        ("name: DB_PASSWORD, value: {Zq7xT9vLw2Kp}", "value"),
        ("name: API_TOKENS, value: {Zq7xT9vLw2Kp: admin}", "value"),
        ("name: 'DB_PASSWORD:Zq7xT9vLw2Kp'", "DB_PASSWORD"),
        ("name: 'X-Api-Key: Zq7xT9vLw2Kp'", "X-Api-Key"),
        ("name: DB_PASSWORD, value: '${ORDERS_LOGIN}'", "ORDERS_LOGIN"),
    ] {
        let report = review(&[("flux.yaml", &flux), ("apps/a.yaml", JOB)], &[("apps/a.yaml", &with(variable))]);
        expect(&report, "Zq7xT9vLw2Kp", false);
        expect(&report, shown, true);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_token_that_a_template_takes_for_a_function_is_masked() {
    for (word, is_shown) in [("Zq7xT9vLw2Kp", false), ("sha256summ", true)] {
        let report = review(&[CHART, (TEMPLATE, CONFIG_MAP)], &[(TEMPLATE, &format!("password: {{{{ {word} }}}}"))]);
        expect(&report, "not defined", true);
        expect(&report, word, is_shown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_transformed_value_is_masked_in_the_name_of_an_item() {
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: vars, namespace: shop}, stringData: {V: zetaquux.net}}";
    for name in ["${V/./-}-tls", "K_${V^^}"] {
        let edited = JOB.replace("name: a,", &format!("name: a, env: [{{name: '{name}'}}],"));
        let report =
            review(&[("flux.yaml", FLUX), ("apps/s.yaml", secret), ("apps/a.yaml", JOB)], &[("apps/a.yaml", &edited)]);
        expect(&report, "env[name=", true);
        expect(&report.to_lowercase(), "zetaquux", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_token_in_the_url_of_a_chart_is_masked_when_it_is_pulled() {
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: vars, namespace: shop}, stringData: {V: Zq7xT9vLw2Kp}}";
    let application = REMOTE.replace("charts.example", "charts.example/${V}");
    let root = repository(&[("flux.yaml", FLUX), ("apps/s.yaml", secret), ("apps/a.yaml", &application)]);
    let options = check::internal::PullOptions { mirrors: Vec::new(), plain_http: false, dry_run: true };
    let shown = std::sync::Mutex::new(Vec::new());
    check::internal::pull(&sources(root.path()), &options, |chart, _| shown.lock().unwrap().push(chart.to_string()))
        .unwrap();
    assert_eq!(shown.into_inner().unwrap(), ["https://charts.example/(masked) db"]);
}

#[test]
#[ignore = "needs helm"]
fn a_parameter_that_helm_cannot_parse_is_masked() {
    let parameter = r#"{name: login, value: '{"db":{"user":"a"},"password":"barracuda"}'}"#;
    let shop = APPLICATION.replace("path: apps", &format!("path: chart, helm: {{parameters: [{parameter}]}}"));
    let report = review(&[CHART, (TEMPLATE, CONFIG_MAP)], &[("shop.yaml", &shop)]);
    expect(&report, "has no value", true);
    expect(&report, "barracuda", false);
}
