// SPDX-License-Identifier: MIT

package holdfast

import (
	"reflect"
	"slices"
	"strings"
)

// A jsonField is a field of a struct, or of a struct that is embedded in it. Its Index is the whole path.
type jsonField struct {
	reflect.StructField
	name     string // in JSON
	isTagged bool
}

// jsonFields returns the fields that encoding/json fills, in their order.
func jsonFields(t reflect.Type) []jsonField {
	all := candidateFields(t, nil, nil)
	return slices.DeleteFunc(slices.Clone(all), func(field jsonField) bool {
		return slices.ContainsFunc(all, field.isHiddenBy)
	})
}

// isHiddenBy has the rule for fields of one name: the least nested wins, then the tagged one, and otherwise none.
func (f jsonField) isHiddenBy(other jsonField) bool {
	if other.name != f.name || slices.Equal(other.Index, f.Index) {
		return false
	}
	if len(other.Index) != len(f.Index) {
		return len(other.Index) < len(f.Index)
	}
	return other.isTagged || !f.isTagged
}

// candidateFields includes the hidden fields. The struct t lies at path, inside the outer structs.
func candidateFields(t reflect.Type, path []int, outer []reflect.Type) (fields []jsonField) {
	if slices.Contains(outer, t) {
		return nil
	}
	for i := 0; i < t.NumField(); i++ {
		field := t.Field(i)
		field.Index = append(slices.Clone(path), i)
		tag := field.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		embedded := embeddedStruct(field)
		switch {
		case tag == "-" || !field.IsExported() && embedded == nil:
		case name != "":
			fields = append(fields, jsonField{field, name, true})
		case embedded != nil:
			fields = append(fields, candidateFields(embedded, field.Index, append(outer, t))...)
		default:
			fields = append(fields, jsonField{field, field.Name, false})
		}
	}
	return fields
}

// embeddedStruct returns nil unless the field embeds a struct, or a pointer to one.
func embeddedStruct(field reflect.StructField) reflect.Type {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if !field.Anonymous || t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

// findField prefers the exact name, and otherwise ignores case, as encoding/json does.
func findField(fields []jsonField, name string) (jsonField, bool) {
	i := slices.IndexFunc(fields, func(field jsonField) bool { return field.name == name })
	if i < 0 {
		i = slices.IndexFunc(fields, func(field jsonField) bool { return strings.EqualFold(field.name, name) })
	}
	if i < 0 {
		return jsonField{}, false
	}
	return fields[i], true
}
