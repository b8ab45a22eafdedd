// Package startup tests what a user of controller-runtime's envtest sees of the server's settings.
package startup

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

// suiteFlag makes this binary act as a user's suite. Its value is an additional flag of kube-apiserver.
const suiteFlag = "SUITE_FLAG"

func TestMain(m *testing.M) {
	flag, isSuite := os.LookupEnv(suiteFlag)
	if !isSuite {
		os.Exit(m.Run())
	}
	environment := &envtest.Environment{}
	if name, value, found := strings.Cut(flag, "="); found {
		environment.ControlPlane.GetAPIServer().Configure().Set(name, value)
	}
	if _, err := environment.Start(); err != nil {
		println(err.Error())
		os.Exit(1)
	}
	if environment.Stop() != nil {
		os.Exit(2)
	}
}

func TestMistakesAppearInTheOutputOfTheSuite(t *testing.T) {
	faults := filepath.Join(t.TempDir(), "faults.yaml")
	if err := os.WriteFile(faults, []byte("rulez: []\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, mistake := range []struct {
		setting, message string
		fails            bool
	}{
		{"STANCHION_WORKLOADS=simulted", "STANCHION_WORKLOADS: invalid value 'simulted'", true},
		{"STANCHION_SIMULATED_KUBELET=strict", "requires --workloads simulated", true},
		{"STANCHION_CONTROLLERS=namespace", `unknown controller "namespace"`, true},
		{"STANCHION_KUBERNETES_VERSION=1.2", "STANCHION_KUBERNETES_VERSION: ", true},
		{"STANCHION_FAULTS=" + faults, "rulez", true},
		{"STANCHION_TRACE=" + faults, faults, true},
		{suiteFlag + "=event-ttl=soon", "invalid value 'soon' for '--event-ttl", true},
		{"STANCHION_WORKLOAD=simulated", "did you mean STANCHION_WORKLOADS?", false},
		{suiteFlag + "=workload=simulated", "did you mean --workloads?", false},
	} {
		name, _, _ := strings.Cut(strings.TrimPrefix(mistake.setting, suiteFlag+"="), "=")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			suite := exec.Command(os.Args[0])
			suite.Env = append(os.Environ(), suiteFlag+"=", "STANCHION_TEST_SERVERS_DIR="+t.TempDir()+"/servers", mistake.setting)
			bytes, err := suite.CombinedOutput()
			output := string(bytes)
			// envtest uses these words only if the process exited before the timeout.
			exited := strings.Contains(output, "stopped unexpectedly before becoming ready")
			if strings.Count(output, mistake.message) != 1 || (err != nil) != mistake.fails || exited != mistake.fails {
				t.Errorf("%s: %v\n%s", mistake.setting, err, output)
			}
		})
	}
}

func TestTheListedKubeconfigReachesTheServer(t *testing.T) {
	trace := t.TempDir()
	t.Setenv("STANCHION_TEST_SERVERS_DIR", t.TempDir()+"/servers")
	t.Setenv("STANCHION_TRACE", trace)
	t.Setenv("STANCHION_WORKLOADS", "simulated")
	t.Setenv("STANCHION_SIMULATED_KUBELET", "strict")
	environment := &envtest.Environment{}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := environment.Start()
	check(err)
	defer func() { check(environment.Stop()) }()

	stanchion, err := filepath.EvalSymlinks(environment.ControlPlane.APIServer.Path)
	check(err)
	output, err := exec.Command(stanchion, "envtest", "list", "-o", "json").Output()
	check(err)
	var list struct {
		Servers []struct {
			Kubeconfig, TraceDirectory string
			Parent                     struct{ PID int }
		}
	}
	check(json.Unmarshal(output, &list))
	if len(list.Servers) != 1 || list.Servers[0].Parent.PID != os.Getpid() || list.Servers[0].TraceDirectory != trace {
		t.Fatalf("unexpected list: %s", output)
	}

	config, err := clientcmd.BuildConfigFromFlags("", list.Servers[0].Kubeconfig)
	check(err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	nodes, err := kubernetes.NewForConfigOrDie(config).CoreV1().Nodes().Watch(ctx, metav1.ListOptions{})
	check(err)
	defer nodes.Stop()
	if event := <-nodes.ResultChan(); event.Type != "ADDED" {
		t.Error("no simulated node was created")
	}
}
