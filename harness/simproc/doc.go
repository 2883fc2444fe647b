// Package simproc runs unmodified Go programs as processes whose time, network, disks, chance and scheduling come from a
// seed: the same seed gives the same run, packet by packet.
//
// Programs are built by package toolchain, with a Go runtime that takes turns. A World gives the turns, carries packets
// between nodes, and breaks links and nodes. A turn is a window of a millisecond of simulated time, the least time
// that a packet takes: what a process does in it can reach no other before its end, so all processes that have something
// to do run at the same time, on as many cores as there are.
//
//	func TestPowerLoss(t *testing.T) {
//		build := func(pkg string) string { // a package of your module, or of one in its go.mod
//			program := filepath.Join(t.TempDir(), "program")
//			require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{Package: pkg, Out: program}))
//			return program
//		}
//		world, err := simproc.New(simproc.Config{Seed: 7, Dir: t.TempDir()})
//		require.NoError(t, err)
//		defer world.Close()
//		server, client := world.AddNode("server"), world.AddNode("client")
//		serve := simproc.Command{Path: build("github.com/nsqio/nsq/apps/nsqd"), Output: t.Output()}
//		require.NoError(t, server.Start(serve))
//		require.NoError(t, client.Start(simproc.Command{Path: build("./system/client"), Args: []string{server.Addr(4151)}}))
//		require.NoError(t, world.Run(2*time.Second)) // of simulated time
//		server.CutPower()                            // what it had not synced is lost
//		require.NoError(t, server.Start(serve))
//		_, err = world.RunWhile(client.Up, time.Minute)
//		require.NoError(t, err)
//		require.Equal(t, "exit status 0", client.Ended())
//		t.Log(world.TraceHash()) // the same for the same seed
//	}
package simproc
