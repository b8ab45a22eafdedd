package operator

import (
	"context"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const fieldOwner = client.FieldOwner("cache-operator")

// Setup adds the controller and the defaulting, validating and conversion webhooks to a manager.
func Setup(manager ctrl.Manager) error {
	err := ctrl.NewWebhookManagedBy(manager, &Cache{}).WithDefaulter(webhooks{}).WithValidator(webhooks{}).Complete()
	if err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(manager).For(&Cache{}).Owns(&corev1.ConfigMap{}).Complete(reconciler{manager.GetClient()})
}

type reconciler struct{ client.Client }

func (r reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	cache := &Cache{}
	if err := r.Get(ctx, request.NamespacedName, cache); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	settings := render(cache)
	if err := ctrl.SetControllerReference(cache, settings, r.Scheme()); err != nil {
		return ctrl.Result{}, err
	}
	if err := r.Patch(ctx, settings, client.Apply, fieldOwner, client.ForceOwnership); err != nil {
		return ctrl.Result{}, err
	}
	patch := client.MergeFrom(cache.DeepCopyObject().(*Cache))
	cache.Status.ObservedGeneration = cache.Generation
	return ctrl.Result{}, r.Status().Patch(ctx, cache, patch)
}

func render(cache *Cache) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Namespace: cache.Namespace, Name: cache.Name},
		Data:       map[string]string{"entries": strconv.Itoa(cache.Spec.Entries), "eviction": cache.Spec.Eviction},
	}
}
