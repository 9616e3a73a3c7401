// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"reflect"
	"unicode/utf8"
)

// The stored forms of a result, which all languages share. src/stores/formats.md describes them.
const (
	resultMax = 65536 // in a store; a database has no such limit
	resultTag = "\x1eholdfast:"
	bytesTag  = resultTag + "bytes\n"
	jsonTag   = resultTag + "json\n"
	lostTag   = resultTag + "lost\n"

	// typedTag precedes JSON with values that need care, such as large integers. Its words are part of the stored form.
	typedTag = lostTag + "a later version wrote a UUID, a decimal or a time\n"
)

// emptyResult is the form of no result in a database, where an empty column means that the work has not finished.
func emptyResult() []byte { return []byte(bytesTag) }

func encodeResult(result []byte) []byte {
	if bytes.HasPrefix(result, []byte(resultTag)) {
		return append([]byte(bytesTag), result...)
	}
	return result
}

func encodeForDatabase(result []byte) []byte {
	if len(result) == 0 {
		return emptyResult()
	}
	return encodeResult(result)
}

// fitIntoStore replaces a result that is too large for a store by a note that it is lost.
func fitIntoStore(stored []byte) []byte {
	if len(stored) > resultMax {
		return []byte(lostTag + "it is larger than 64 KiB")
	}
	return stored
}

// encodeAs returns the stored form of a result in a database, or an error if decodeAs would not return an equal one.
func encodeAs[R any](result R) ([]byte, error) { return encodeWith(result, checkReplay[R]) }

// encodeCopy is encodeAs for the option AsJSON. It only demands that decodeCopy can read the result.
func encodeCopy[R any](result R) ([]byte, error) {
	return encodeWith(result, func(_ R, text []byte) error {
		_, err := unmarshal[R](text)
		return err
	})
}

func encodeWith[R any](result R, checkJSON func(R, []byte) error) ([]byte, error) {
	switch value := any(&result).(type) {
	case *[]byte:
		return encodeForDatabase(*value), nil
	case *string:
		if !utf8.ValidString(*value) {
			return nil, fail("HF_EINVALID", "the result is not UTF-8, so the work was rolled back; return []byte")
		}
		return encodeForDatabase([]byte(*value)), nil
	}
	stored, err := encodeJSON(result, checkJSON)
	if err != nil {
		return nil, fail("HF_EINVALID",
			"the result, a %T, cannot be stored, so the work was rolled back: %w", result, err)
	}
	return stored, nil
}

// untag returns the content of a stored result, and whether it was stored as JSON.
func untag(stored []byte) (content []byte, isJSON bool, err error) {
	for _, tag := range []string{bytesTag, jsonTag, typedTag} {
		if content, ok := bytes.CutPrefix(stored, []byte(tag)); ok {
			return content, tag != bytesTag, nil
		}
	}
	if reason, ok := bytes.CutPrefix(stored, []byte(lostTag)); ok {
		return nil, false, fail("HF_RESULT_LOST", "the work is done, but its result is not available: %.200s", reason)
	}
	if bytes.HasPrefix(stored, []byte(resultTag)) {
		return nil, false, fail("HF_RESULT_LOST",
			"the work is done, but its result has the unknown form %.40q; upgrade this program", stored)
	}
	return stored, false, nil
}

// decodeResult returns stored bytes as they are, and stored JSON as its text.
func decodeResult(stored []byte) ([]byte, error) {
	content, _, err := untag(stored)
	return content, err
}

func decodeAs[R any](stored []byte) (R, error) { return decodeWith(stored, decodeJSON[R]) }

// decodeCopy is decodeAs for the option AsJSON.
func decodeCopy[R any](stored []byte) (R, error) { return decodeWith(stored, unmarshal[R]) }

func decodeWith[R any](stored []byte, readJSON func([]byte) (R, error)) (R, error) {
	var none, result R
	content, isJSON, err := untag(stored)
	if err != nil {
		return none, err
	}
	switch target := any(&result).(type) {
	case *[]byte:
		*target = content
	case *string:
		*target, err = decodeText(content, isJSON)
	default:
		result, err = readJSON(content)
	}
	if err != nil {
		return none, fail("HF_RESULT_LOST", "the work is done, but its result cannot be read as %v: %w; "+
			"ask for another type, such as []byte", reflect.TypeFor[R](), err)
	}
	return result, nil
}

// decodeText reads bytes in UTF-8, or the content of a JSON string. JSON's null gives "".
func decodeText(content []byte, isJSON bool) (string, error) {
	if !isJSON {
		return string(content), checkUTF8(content)
	}
	text, err := decodeJSON[*string](content)
	return valueOr(text, ""), err
}
