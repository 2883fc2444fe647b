package inner

import (
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var global int

// TestMachine logs all that it can learn of its machine, and then fails.
func TestMachine(t *testing.T) {
	_, own, _, _ := runtime.Caller(0)
	entry := reflect.ValueOf(fmt.Sprint).Pointer()
	standard, _ := runtime.FuncForPC(entry).FileLine(entry)
	if dir := must(os.Getwd()); dir != filepath.Dir(own) {
		panic(own + " is not in " + dir)
	}
	dir := t.TempDir()
	for _, path := range []string{own, standard, dir, must(os.Executable()), must(filepath.Abs("../go.mod"))} {
		t.Log(path, must(filepath.EvalSymlinks(path)), must(os.Stat(path)).Size())
	}

	t.Chdir(dir)
	os.Unsetenv("PWD")
	const files = 50
	for i := range files {
		f := must(os.OpenFile(fmt.Sprint("file", i*i*i), os.O_CREATE|os.O_WRONLY, 0o444))
		must(f.WriteString("text"))
		f.Close()
	}
	names := must(must(os.Open(".")).Readdirnames(0))
	if len(names) != files {
		panic(fmt.Sprint("listed ", names))
	}
	t.Log(must(os.Getwd()), names, must(os.Stat(names[0])).Mode())
	t.Log(must(net.Listen("unix", filepath.Join(dir, "socket"))).Addr())
	t.Log(os.Args, os.Environ(), must(os.Hostname()), must(user.Current()).Username, runtime.NumCPU())
	t.Log(debug.ReadBuildInfo())
	t.Log(&global, new(int))
	t.Error("all is logged")
}
