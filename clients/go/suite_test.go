package operator

import (
	"context"
	"errors"
	"log"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
)

// userAgent distinguishes the operator's requests from the tests' in a trace.
const userAgent = "cache-operator"

var (
	// api reads from the API server, not from the manager's cache.
	api client.Client
	// watchEncodings maps the path of each watch that the manager opened to the response's content type.
	watchEncodings sync.Map
)

func TestMain(m *testing.M) {
	if err := run(m); err != nil {
		log.Fatal(err)
	}
}

func run(m *testing.M) (err error) {
	ctrl.SetLogger(funcr.New(func(prefix, args string) { log.Println(prefix, args) }, funcr.Options{Verbosity: -1}))
	AddToScheme(scheme.Scheme)
	environment := &envtest.Environment{
		CRDDirectoryPaths:     []string{"config/crd.yaml"},
		ErrorIfCRDPathMissing: true,
		WebhookInstallOptions: envtest.WebhookInstallOptions{Paths: []string{"config/webhooks.yaml"}},
	}
	config, err := environment.Start()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, environment.Stop()) }()
	if api, err = client.New(config, client.Options{}); err != nil {
		return err
	}
	manager, err := newManager(rest.CopyConfig(config), &environment.WebhookInstallOptions)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- manager.Start(ctx) }()
	// kube-apiserver loads webhook configurations asynchronously.
	err = poll(ctx, func() bool {
		probe := newCache("probe", 8)
		return api.Create(ctx, probe, client.DryRunAll) == nil && probe.Spec.Eviction != ""
	})
	if err == nil {
		m.Run()
	}
	cancel()
	return errors.Join(err, <-stopped)
}

func newManager(config *rest.Config, hooks *envtest.WebhookInstallOptions) (ctrl.Manager, error) {
	config.UserAgent = userAgent
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return watchRecorder{next} })
	serving := webhook.Options{Host: hooks.LocalServingHost, Port: hooks.LocalServingPort, CertDir: hooks.LocalServingCertDir}
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Metrics:                 metrics.Options{BindAddress: "0"},
		WebhookServer:           webhook.NewServer(serving),
		LeaderElection:          true,
		LeaderElectionID:        "cache-operator",
		LeaderElectionNamespace: "default",
	})
	if err != nil {
		return nil, err
	}
	return manager, Setup(manager)
}

type watchRecorder struct{ next http.RoundTripper }

func (w watchRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(request)
	if err == nil && request.URL.Query().Get("watch") == "true" {
		watchEncodings.Store(request.URL.Path, response.Header.Get("Content-Type"))
	}
	return response, err
}

func poll(ctx context.Context, done func() bool) error {
	return wait.PollUntilContextTimeout(ctx, 20*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		return done(), nil
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustFail(t *testing.T, err error, hasReason func(error) bool, message string) {
	t.Helper()
	if !hasReason(err) || !strings.Contains(err.Error(), message) {
		t.Fatalf("got error %#v, want %q", err, message)
	}
}

func mustEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
