package operator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

// tracedServer is a control plane with a trace of its own. It stops with its test.
type tracedServer struct {
	t         *testing.T
	config    *rest.Config
	api       client.Client
	directory string
}

// startTraced starts a control plane that injects the given faults, if any.
func startTraced(t *testing.T, faults string) *tracedServer {
	s := &tracedServer{t: t, directory: t.TempDir()}
	t.Setenv("STANCHION_TRACE", s.directory)
	if faults != "" {
		file := filepath.Join(t.TempDir(), "faults.yaml")
		must(t, os.WriteFile(file, []byte(faults), 0o600))
		t.Setenv("STANCHION_FAULTS", file)
	}
	environment := &envtest.Environment{CRDDirectoryPaths: []string{"config/crd.yaml"}, ErrorIfCRDPathMissing: true}
	var err error
	s.config, err = environment.Start()
	must(t, err)
	t.Cleanup(func() { must(t, environment.Stop()) })
	s.api, err = client.New(s.config, client.Options{})
	must(t, err)
	return s
}

// startManager runs a manager. Without a user agent it is indistinguishable from the test, as in most suites.
func (s *tracedServer) startManager(userAgent string, setup func(ctrl.Manager) error) {
	own, skipNameValidation := rest.CopyConfig(s.config), true
	own.UserAgent = userAgent
	manager, err := ctrl.NewManager(own, ctrl.Options{
		Metrics:    metrics.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: &skipNameValidation},
		// These tests provoke errors.
		Logger: funcr.New(func(string, string) {}, funcr.Options{}),
	})
	must(s.t, err)
	must(s.t, setup(manager))
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- manager.Start(ctx) }()
	s.t.Cleanup(func() {
		cancel()
		must(s.t, <-stopped)
	})
}

// startOperator runs a variant of the operator without webhooks, and with a short backoff.
func (s *tracedServer) startOperator(userAgent string, build variant) {
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[ctrl.Request](5*time.Millisecond, 20*time.Millisecond)
	s.startManager(userAgent, func(manager ctrl.Manager) error {
		return ctrl.NewControllerManagedBy(manager).For(&Cache{}).Owns(&corev1.ConfigMap{}).
			WithOptions(controller.Options{RateLimiter: backoff}).Complete(build(manager.GetClient()))
	})
}

// trace runs `stanchion trace` and returns its output and exit code.
func (s *tracedServer) trace(command string, arguments ...string) (string, int) {
	s.t.Helper()
	program := cmp.Or(os.Getenv("STANCHION"), "stanchion")
	process := exec.Command(program, append([]string{"trace", command, s.directory}, arguments...)...)
	var errors bytes.Buffer
	process.Stderr = &errors
	output, err := process.Output()
	code := process.ProcessState.ExitCode()
	if code != 0 && code != 1 {
		s.t.Fatalf("stanchion trace %s: %v: %s", command, err, &errors)
	}
	return string(output), code
}

// findings returns the kind, resource and fields of each finding, one per line.
func (s *tracedServer) findings() string {
	s.t.Helper()
	var report struct {
		Findings []struct {
			Kind, Resource string
			Fields         []string
		}
	}
	output, code := s.trace("report", "-o", "json")
	must(s.t, json.Unmarshal([]byte(output), &report))
	mustEqual(s.t, code, min(len(report.Findings), 1))
	var lines []string
	for _, finding := range report.Findings {
		lines = append(lines, fmt.Sprintf("%s %s %v", finding.Kind, finding.Resource, finding.Fields))
	}
	return strings.Join(lines, "\n")
}

// awaitFindings waits until there are findings, and returns them.
func (s *tracedServer) awaitFindings() (findings string) {
	s.t.Helper()
	must(s.t, poll(s.t.Context(), func() bool {
		findings = s.findings()
		return findings != ""
	}))
	return findings
}
