package operator

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// Each test plants one bug in the operator and expects `stanchion trace` to find it, and nothing else.

func TestTimestampInStatusIsAnUpdateLoop(t *testing.T) {
	s := startTraced(t, "")
	s.startOperator("", then(func(ctx context.Context, api client.Client, cache *Cache) error {
		now := time.Now().Format(time.RFC3339Nano)
		return api.Status().Patch(ctx, cache, merge(fmt.Sprintf(`{"status":{"observedAt":%q}}`, now)))
	}))
	must(t, s.api.Create(t.Context(), newCache("web", 8)))
	mustEqual(t, s.awaitFindings(), "update-loop caches.example.com [status.observedAt]")
}

func TestSecondControllerContestsAField(t *testing.T) {
	s := startTraced(t, "")
	s.startOperator("", correct)
	s.startManager("", func(manager ctrl.Manager) error {
		limit := func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
			settings := &corev1.ConfigMap{}
			if err := manager.GetClient().Get(ctx, request.NamespacedName, settings); err != nil || settings.Data["entries"] != "64" {
				return ctrl.Result{}, client.IgnoreNotFound(err)
			}
			return ctrl.Result{}, manager.GetClient().Patch(ctx, settings, merge(`{"data":{"entries":"32"}}`))
		}
		return ctrl.NewControllerManagedBy(manager).For(&corev1.ConfigMap{}).Complete(reconcile.Func(limit))
	})
	must(t, s.api.Create(t.Context(), newCache("web", 64)))
	mustEqual(t, s.awaitFindings(), "contested-field configmaps [data.entries]")
}

func TestGeneratedNameIsDuplicatedAfterALostResponse(t *testing.T) {
	s := startTraced(t, "rules: [{fault: lost-response, verbs: [create], resources: [secrets], times: 1}]")
	s.startOperator("", first(func(ctx context.Context, api client.Client, cache *Cache) error {
		if cache.Status.ObservedGeneration > 0 {
			return nil
		}
		return createSecret(ctx, api, cache, metav1.ObjectMeta{GenerateName: cache.Name + "-"})
	}))
	must(t, s.api.Create(t.Context(), newCache("web", 8)))
	mustEqual(t, s.awaitFindings(), "duplicate-create secrets []")
}

func TestUnconditionalCreateFailsForever(t *testing.T) {
	s := startTraced(t, "")
	s.startOperator("", first(func(ctx context.Context, api client.Client, cache *Cache) error {
		return createSecret(ctx, api, cache, metav1.ObjectMeta{Name: cache.Name})
	}))
	must(t, s.api.Create(t.Context(), newCache("web", 8)))
	mustEqual(t, s.awaitFindings(), "repeated-create secrets []")
}

func TestVerbIsMissingFromTheRole(t *testing.T) {
	s := startTraced(t, "")
	s.startOperator(userAgent, first(func(ctx context.Context, api client.Client, cache *Cache) error {
		return client.IgnoreNotFound(api.Delete(ctx, render(newCache(cache.Name+"-legacy", 0))))
	}))
	cache := newCache("web", 8)
	must(t, s.api.Create(t.Context(), cache))
	awaitSettings(t, s.api, cache, "8")
	output, code := s.trace("rbac", "config/role.yaml", "--client", userAgent)
	mustEqual(t, code, 1)
	mustEqual(t, strings.Count(output, "missing: "), 1)
	mustEqual(t, strings.HasPrefix(output, "missing: delete configmaps: "), true)
}

func TestCorrectOperatorHasNoFinding(t *testing.T) {
	s := startTraced(t, `rules:
- {fault: lost-response, resources: [caches/status], times: 12}
- {fault: conflict, resources: [caches/status], times: 12}`)
	s.startOperator("", correct)
	cache := newCache("web", 8)
	must(t, s.api.Create(t.Context(), cache))
	awaitSettings(t, s.api, cache, "8")
	for entries := 16; entries <= 480; entries += 8 {
		must(t, s.api.Patch(t.Context(), cache, merge(fmt.Sprintf(`{"spec":{"entries":%d}}`, entries))))
	}
	for round := range 60 {
		eviction := fmt.Sprintf(`[{"op":"add","path":"/spec/eviction","value":%q}]`, []string{"LRU", "FIFO"}[round%2])
		must(t, s.api.Patch(t.Context(), cache, client.RawPatch(types.JSONPatchType, []byte(eviction))))
	}
	for range 30 {
		must(t, s.api.Patch(t.Context(), awaitSettings(t, s.api, cache, "480"), merge(`{"data":{"entries":"0"}}`)))
	}
	awaitSettings(t, s.api, cache, "480")
	mustEqual(t, s.findings(), "")
}

// A variant builds a reconciler from the manager's client.
type variant func(client.Client) reconcile.Reconciler

// A step is an addition to the reconciliation of a Cache.
type step func(context.Context, client.Client, *Cache) error

func correct(api client.Client) reconcile.Reconciler { return reconciler{api} }

// first returns the variant that runs a step before the correct reconciliation.
func first(extra step) variant {
	return func(api client.Client) reconcile.Reconciler { return inOrder(extra.reconciler(api), correct(api)) }
}

// then returns the variant that runs a step after the correct reconciliation.
func then(extra step) variant {
	return func(api client.Client) reconcile.Reconciler { return inOrder(correct(api), extra.reconciler(api)) }
}

func (extra step) reconciler(api client.Client) reconcile.Reconciler {
	return reconcile.AsReconciler(api, stepReconciler{extra, api})
}

type stepReconciler struct {
	run step
	api client.Client
}

func (r stepReconciler) Reconcile(ctx context.Context, cache *Cache) (ctrl.Result, error) {
	return ctrl.Result{}, r.run(ctx, r.api, cache)
}

func inOrder(a, b reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
		if result, err := a.Reconcile(ctx, request); err != nil {
			return result, err
		}
		return b.Reconcile(ctx, request)
	})
}

func createSecret(ctx context.Context, api client.Client, cache *Cache, metadata metav1.ObjectMeta) error {
	metadata.Namespace = cache.Namespace
	secret := &corev1.Secret{ObjectMeta: metadata}
	if err := ctrl.SetControllerReference(cache, secret, api.Scheme()); err != nil {
		return err
	}
	return api.Create(ctx, secret)
}
