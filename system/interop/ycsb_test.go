package interop

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/magiconair/properties"
	_ "github.com/pingcap/go-ycsb/db/tikv"
	"github.com/pingcap/go-ycsb/pkg/client"
	"github.com/pingcap/go-ycsb/pkg/measurement"
	_ "github.com/pingcap/go-ycsb/pkg/workload"
	"github.com/pingcap/go-ycsb/pkg/ycsb"
	"github.com/stretchr/testify/require"
)

const records, operations = 1000, 2000

// TestYCSB runs workloads A (half reads, half updates) and E (scans and inserts). They run
// sequentially, because go-ycsb keeps its measurements in globals.
func TestYCSB(t *testing.T) {
	for name, shares := range map[string]map[string]string{
		"A": {"readproportion": "0.5", "updateproportion": "0.5", "scanproportion": "0", "insertproportion": "0"},
		"E": {"readproportion": "0", "updateproportion": "0", "scanproportion": "0.95", "insertproportion": "0.05"},
	} {
		t.Run(name, func(t *testing.T) {
			p := properties.LoadMap(map[string]string{
				"recordcount":    fmt.Sprint(records),
				"operationcount": fmt.Sprint(operations),
				"threadcount":    "16",
				"maxscanlength":  "20",
				"tikv.pd":        strings.Join(running.pdMembers, ","),
				"tikv.conncount": "4",
				"table":          "ycsb" + name,
				"dataintegrity":  "true",
			})
			set := func(key, value string) {
				_, _, err := p.Set(key, value)
				require.NoError(t, err)
			}
			for key, value := range shares {
				set(key, value)
			}
			measurement.InitMeasure(p)
			tikv, err := ycsb.GetDBCreator("tikv").Create(p)
			require.NoError(t, err)
			db := &countingDB{DB: tikv}
			set("dotransactions", "false")
			run(t, p, db)
			require.EqualValues(t, records, db.done.Load(), "number of loaded records")
			set("dotransactions", "true")
			db.done.Store(0)
			run(t, p, db)
			require.EqualValues(t, operations, db.done.Load(), "number of completed operations")
			db.inserted.Range(func(key, _ any) bool {
				threadCtx := db.InitThread(t.Context(), 0, 1)
				_, _ = db.Read(threadCtx, "ycsb"+name, key.(string), nil) // db records any failure
				return true
			})
			require.Nil(t, db.failure.Load(), "first failed operation")
			require.NoError(t, db.Close())
		})
	}
}

func run(t *testing.T, p *properties.Properties, db ycsb.DB) {
	t.Helper()
	w, err := ycsb.GetWorkloadCreator("core").Create(p)
	require.NoError(t, err)
	client.NewClient(p, w, db).Run(t.Context())
}

// countingDB counts go-ycsb's operations and records the first failure, since go-ycsb only prints
// errors. It also checks the rows, because go-ycsb's integrity check accepts a missing row.
type countingDB struct {
	ycsb.DB
	done    atomic.Int64
	failure atomic.Value
	// inserted is the set of all row keys.
	inserted sync.Map
}

func (c *countingDB) count(err error) {
	c.done.Add(1)
	if err != nil {
		c.failure.CompareAndSwap(nil, err.Error())
	}
}

// fieldCount is go-ycsb's default.
const fieldCount = 10

// checkRow checks that row has all fields. With dataintegrity, each value starts with the key and
// the field name.
func checkRow(key string, row map[string][]byte) error {
	for i := range fieldCount {
		if field := fmt.Sprint("field", i); !strings.HasPrefix(string(row[field]), key+":"+field) {
			return fmt.Errorf("%s of %s is %q", field, key, row[field])
		}
	}
	return nil
}

func (c *countingDB) Read(ctx context.Context, table, key string, fields []string) (map[string][]byte, error) {
	row, err := c.DB.Read(ctx, table, key, fields)
	c.count(cmp.Or(err, checkRow(key, row)))
	return row, err
}

func (c *countingDB) Scan(
	ctx context.Context, table, start string, n int, fields []string,
) ([]map[string][]byte, error) {
	rows, err := c.DB.Scan(ctx, table, start, n, fields)
	var first map[string][]byte // scans start at existing keys
	if len(rows) > 0 {
		first = rows[0]
	}
	c.count(cmp.Or(err, checkRow(start, first)))
	return rows, err
}

func (c *countingDB) Update(ctx context.Context, table, key string, values map[string][]byte) error {
	err := c.DB.Update(ctx, table, key, values)
	c.count(err)
	return err
}

func (c *countingDB) Insert(ctx context.Context, table, key string, values map[string][]byte) error {
	err := c.DB.Insert(ctx, table, key, values)
	c.inserted.Store(key, nil)
	c.count(err)
	return err
}
