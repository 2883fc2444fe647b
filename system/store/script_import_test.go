package store

import (
	"github.com/cockroachdb/datadriven"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// scriptImport is the import of a script. The value of each key is "i".
type scriptImport struct {
	description *ordealpb.Import
	pairs       []*kvrpcpb.KvPair
}

// importCommand implements the commands for imports into region 1:
//
//   - "import keys=(K,...) [checksum=N]" describes an import that follows the leader's applied index.
//   - "stage sN... [from=I] [to=J]" sends the pairs in [I, J), by default all.
//   - "ingest sN" requests the import's entry.
func (s *script) importCommand(d *datadriven.TestData) {
	im := &s.imported
	if d.Cmd == "import" {
		var keys []string
		d.ScanArgs(s.t, "keys", &keys)
		_, leader := s.leader(d, 1)
		*im = scriptImport{description: &ordealpb.Import{RegionId: 1, AfterIndex: leader.Applied}}
		for _, key := range keys {
			im.pairs = append(im.pairs, &kvrpcpb.KvPair{Key: []byte(key), Value: []byte("i")})
			im.description.Keys++
			im.description.Bytes += uint64(len(key) + 1)
			im.description.Checksum += region.PairChecksum([]byte(key), []byte("i"))
		}
		d.MaybeScanArgs(s.t, "checksum", &im.description.Checksum)
		return
	}

	from, to := 0, len(im.pairs)
	d.MaybeScanArgs(s.t, "from", &from)
	d.MaybeScanArgs(s.t, "to", &to)
	for _, m := range s.selectedStores(d) {
		req := &ordealpb.AdminRequest{Context: s.context(m, 1, nil)}
		if d.Cmd == "ingest" {
			wire.Wrap(req, im.description)
		} else {
			wire.Wrap(req, &ordealpb.StageRequest{Import: im.description, Offset: uint64(from), Pairs: im.pairs[from:to]})
		}
		s.send(m, d.Cmd, wire.Wrap(&ordealpb.Request{}, req))
	}
}
