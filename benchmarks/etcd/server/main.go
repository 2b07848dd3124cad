// An etcd server, built from its published modules.
//
// etcd publishes no program that `go install` accepts, because its own go.mod replaces modules. This
// program does what etcd's own main function does.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
