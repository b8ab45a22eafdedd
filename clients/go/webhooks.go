package operator

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// webhooks defaults and validates Caches.
type webhooks struct{}

func (webhooks) Default(_ context.Context, object runtime.Object) error {
	if spec := &object.(*Cache).Spec; spec.Eviction == "" {
		spec.Eviction = "LRU"
	}
	return nil
}

func (webhooks) ValidateCreate(_ context.Context, object runtime.Object) (admission.Warnings, error) {
	if eviction := object.(*Cache).Spec.Eviction; eviction != "LRU" && eviction != "FIFO" {
		return nil, errors.New("eviction must be LRU or FIFO")
	}
	return nil, nil
}

func (w webhooks) ValidateUpdate(ctx context.Context, _, object runtime.Object) (admission.Warnings, error) {
	return w.ValidateCreate(ctx, object)
}

func (webhooks) ValidateDelete(_ context.Context, object runtime.Object) (admission.Warnings, error) {
	if object.(*Cache).Labels["protected"] == "true" {
		return nil, errors.New("the cache is protected")
	}
	return nil, nil
}
