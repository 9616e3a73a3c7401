// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// readFromCheckout reads a file of the repository. It skips the test in a copy of the module alone.
func readFromCheckout(t *testing.T, path string) []byte {
	t.Helper()
	const root = "../.."
	if _, err := os.Stat(filepath.Join(root, "include/holdfast.h")); err != nil {
		t.Skip("this module is not inside Holdfast's repository")
	}
	return must(os.ReadFile(filepath.Join(root, path)))
}

// readWithParts reads an SQL file as scripts/tools/join-sql prints it.
func readWithParts(t *testing.T, path string) []byte {
	t.Helper()
	return regexp.MustCompile(`(?m)^\\ir .+\n`).ReplaceAllFunc(readFromCheckout(t, path), func(line []byte) []byte {
		return readFromCheckout(t, filepath.Join(filepath.Dir(path), string(bytes.Fields(line)[1])))
	})
}

func TestSchemasAreCopiesOfTheirSource(t *testing.T) {
	sources := map[string]string{
		"postgresql": "postgresql/schema", "mysql": "mysql/schema", "mysql_existing": "mysql/existing",
		"mysql_too_old": "mysql/too_old", "mysql_replace": "mysql/replace",
	}
	for name, path := range sources {
		source := readWithParts(t, "src/guards/"+path+".sql")
		if withoutNotice(string(must(os.ReadFile("schema/"+name+".sql")))) != string(source) {
			t.Errorf("schema/%s.sql differs from its source; run 'go generate' in bindings/go", name)
		}
	}
}
