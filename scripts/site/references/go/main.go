// SPDX-License-Identifier: MIT

// This program prints the reference of a package as HTML. It reads the package with go/doc, as "go doc" and pkgsite do.
// Those two cannot write a static page.
//
//	go run main.go FOLDER
package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/parser"
	"go/printer"
	"go/token"
	"html"
	"log"
	"os"
	"path/filepath"
)

type page struct {
	files *token.FileSet
	*doc.Package
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func read(folder string) page {
	found, err := build.ImportDir(folder, 0)
	check(err)
	files := token.NewFileSet()
	var trees []*ast.File
	for _, name := range append(found.GoFiles, found.XTestGoFiles...) {
		tree, err := parser.ParseFile(files, filepath.Join(folder, name), nil, parser.ParseComments)
		check(err)
		trees = append(trees, tree)
	}
	documented, err := doc.NewFromFiles(files, trees, found.Name)
	check(err)
	return page{files, documented}
}

func (p page) prose(text string) {
	links := p.Printer()
	links.DocLinkURL = func(link *comment.DocLink) string {
		if link.ImportPath != "" {
			return "" // another package, which the site does not have
		}
		return link.DefaultURL("")
	}
	fmt.Printf("%s", links.HTML(p.Parser().Parse(text)))
}

func (p page) code(node any) {
	var text bytes.Buffer
	check(format.Node(&text, p.files, node))
	fmt.Printf("<pre><code class=\"language-go\">%s</code></pre>\n", html.EscapeString(text.String()))
}

func (p page) examples(examples []*doc.Example) {
	for _, example := range examples {
		fmt.Println("<details><summary>Example</summary>")
		p.prose(example.Doc)
		p.code(&printer.CommentedNode{Node: example.Code, Comments: example.Comments})
		fmt.Println("</details>")
	}
}

func (p page) values(values []*doc.Value) {
	for _, value := range values {
		for _, name := range value.Names {
			fmt.Printf("<span id=%q></span>", name)
		}
		p.code(value.Decl)
		p.prose(value.Doc)
	}
}

// Comments also link to the fields of a struct and the methods of an interface, which have no headings.
func memberAnchors(kind *doc.Type) {
	ast.Inspect(kind.Decl.Specs[0].(*ast.TypeSpec).Type, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Field:
			for _, name := range node.Names {
				fmt.Printf("<span id=%q></span>", kind.Name+"."+name.Name)
			}
			return false
		case *ast.FuncType:
			return false
		}
		return true
	})
}

// The prefix is the name of a method's type with a dot, as in the links of comments.
func (p page) functions(prefix string, functions []*doc.Func) {
	for _, function := range functions {
		fmt.Printf("<h3 id=%q>%[1]s</h3>\n", prefix+function.Name)
		p.code(function.Decl)
		p.prose(function.Doc)
		p.examples(function.Examples)
	}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run main.go FOLDER")
	}
	p := read(os.Args[1])
	fmt.Println(`<h1 id="package">Reference for Go</h1>`)
	p.prose(p.Doc)
	p.examples(p.Examples)
	fmt.Println(`<h2 id="pkg-variables">Constants and variables</h2>`)
	p.values(append(p.Consts, p.Vars...))
	fmt.Println(`<h2 id="pkg-functions">Functions</h2>`)
	p.functions("", p.Funcs)
	for _, kind := range p.Types {
		fmt.Printf("<h2 id=%q>type %[1]s</h2>\n", kind.Name)
		memberAnchors(kind)
		p.code(kind.Decl)
		p.prose(kind.Doc)
		p.examples(kind.Examples)
		p.values(append(kind.Consts, kind.Vars...))
		p.functions("", kind.Funcs)
		p.functions(kind.Name+".", kind.Methods)
	}
}
