package operator

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

const faultRules = `
rules:
- {fault: conflict, names: [contested], times: 2}
- {fault: too-many-requests, names: [busy], times: 1}
- {fault: internal-error, names: [broken]}
- {fault: delay, names: [slow], delay: 1h}
- {fault: lost-response, resources: [configmaps], namespaces: [kube-public], times: 1}
- {fault: late-watch, names: [late], delay: 50ms}
- {fault: expired-watch, names: [expired], times: 2}
`

// TestInjectedFaults checks that client-go treats each fault as it treats the real failure. The client uses protobuf.
func TestInjectedFaults(t *testing.T) {
	directory, ctx := t.TempDir(), t.Context()
	must(t, os.WriteFile(filepath.Join(directory, "faults.yaml"), []byte(faultRules), 0o600))
	t.Setenv("STANCHION_FAULTS", filepath.Join(directory, "faults.yaml"))
	t.Setenv("STANCHION_TRACE", directory)
	environment := &envtest.Environment{}
	config, err := environment.Start()
	must(t, err)
	t.Cleanup(func() { must(t, environment.Stop()) })
	core := kubernetes.NewForConfigOrDie(config).CoreV1()
	maps, patience := core.ConfigMaps("default"), int64(60)
	named := func(name string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	}
	watchNamed := func(t *testing.T, name string) <-chan watch.Event {
		watcher, err := maps.Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name, TimeoutSeconds: &patience})
		must(t, err)
		t.Cleanup(watcher.Stop)
		return watcher.ResultChan()
	}
	for _, name := range []string{"contested", "busy", "expired"} {
		_, err := maps.Create(ctx, named(name), metav1.CreateOptions{})
		must(t, err)
	}

	t.Run("a conflict causes an event and is retried", func(t *testing.T) {
		events, attempts := watchNamed(t, "contested"), 0
		must(t, retry.RetryOnConflict(retry.DefaultRetry, func() error {
			attempts++
			current, err := maps.Get(ctx, "contested", metav1.GetOptions{})
			must(t, err)
			_, err = maps.Update(ctx, current, metav1.UpdateOptions{})
			return err
		}))
		mustEqual(t, attempts, 3)
		mustEqual(t, (<-events).Type, watch.Added)
		mustEqual(t, (<-events).Type, watch.Modified)
	})
	t.Run("a 429 is retried by the client", func(t *testing.T) {
		_, err := maps.Get(ctx, "busy", metav1.GetOptions{})
		must(t, err)
	})
	t.Run("a 500 is an internal error", func(t *testing.T) {
		mustFail(t, maps.Delete(ctx, "broken", metav1.DeleteOptions{}), apierrors.IsInternalError, "line 5")
	})
	t.Run("a delay exceeds the timeout", func(t *testing.T) {
		request := core.RESTClient().Get().Namespace("default").Resource("configmaps").Name("slow")
		mustFail(t, request.Param("timeout", "50ms").Do(ctx).Error(), apierrors.IsTimeout, "did not complete")
	})
	t.Run("a lost response is not retried, and the object exists", func(t *testing.T) {
		_, err := core.ConfigMaps("kube-public").Create(ctx, named("lost"), metav1.CreateOptions{})
		mustFail(t, err, apierrors.IsTimeout, "did not complete")
		_, err = core.ConfigMaps("kube-public").Create(ctx, named("lost"), metav1.CreateOptions{})
		mustFail(t, err, apierrors.IsAlreadyExists, "lost")
	})
	t.Run("a late watch keeps the order", func(t *testing.T) {
		events := watchNamed(t, "late")
		_, err := maps.Create(ctx, named("late"), metav1.CreateOptions{})
		must(t, err)
		must(t, maps.Delete(ctx, "late", metav1.DeleteOptions{}))
		mustEqual(t, (<-events).Type, watch.Added)
		mustEqual(t, (<-events).Type, watch.Deleted)
	})
	t.Run("an expired watch makes an informer list again", func(t *testing.T) {
		mustFail(t, apierrors.FromObject((<-watchNamed(t, "expired")).Object), apierrors.IsResourceExpired, "too old")
		relisted := make(chan struct{}, 1)
		_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: cache.NewListWatchFromClient(core.RESTClient(), "configmaps", "default", fields.OneTermEqualSelector("metadata.name", "expired")),
			ObjectType:    &corev1.ConfigMap{},
			Handler:       cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { relisted <- struct{}{} }},
		})
		go informer.Run(t.Context().Done())
		select {
		case <-relisted:
		case <-time.After(time.Minute):
			t.Fatal("the informer did not list again")
		}
	})

	files, err := filepath.Glob(filepath.Join(directory, "*.trace.jsonl"))
	must(t, err)
	mustEqual(t, len(files), 1)
	trace, err := os.ReadFile(files[0])
	must(t, err)
	mustEqual(t, bytes.Count(trace, []byte(`"fault":{`)), 9)
}
