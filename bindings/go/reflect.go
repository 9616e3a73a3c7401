// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"reflect"
)

// This package imports no database library. Where an interface cannot describe a library's exported field or method,
// because that would need the name of one of its types, these functions reach it.

// field returns an exported field of the struct that value is or points to, or else the zero Value.
func field(value reflect.Value, name string) reflect.Value {
	for value.Kind() == reflect.Pointer || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	description, ok := value.Type().FieldByName(name)
	if !ok {
		return reflect.Value{}
	}
	found, _ := value.FieldByIndexErr(description.Index) // the zero Value, behind an embedded pointer that is nil
	return found
}

// fieldAs returns the field at the end of a path of names, if it exists and holds a T.
func fieldAs[T any](owner any, path ...string) (found T, ok bool) {
	value := reflect.ValueOf(owner)
	for _, name := range path {
		value = field(value, name)
	}
	if value.IsValid() && value.CanInterface() {
		found, ok = value.Interface().(T)
	}
	return found, ok
}

// callGetter calls a method that has no arguments and one result. For anything else it returns the zero Value.
func callGetter(method reflect.Value) reflect.Value {
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return reflect.Value{}
	}
	return method.Call(nil)[0]
}

// getterType returns the type of a method's only result.
func getterType(method reflect.Method, exists bool) (reflect.Type, bool) {
	if !exists || method.Type.NumOut() != 1 {
		return nil, false
	}
	return method.Type.Out(0), true
}

// callWithContext calls a method that takes a context, and returns a value and an error.
func callWithContext(ctx context.Context, method reflect.Value) (any, error) {
	results := method.Call([]reflect.Value{reflect.ValueOf(ctx)})
	err, _ := results[1].Interface().(error)
	return results[0].Interface(), err
}

// shallowCopy returns a pointer to a copy of the struct that original points to.
func shallowCopy(original reflect.Value) reflect.Value {
	copied := reflect.New(original.Type().Elem())
	copied.Elem().Set(original.Elem())
	return copied
}

func typeName(value any) string { return fmt.Sprintf("%T", value) }
