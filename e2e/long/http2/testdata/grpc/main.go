// This client runs gRPC's own interoperability cases, or sends calls at a fixed rate until its input ends.
// It is a module of its own, so that gRPC stays out of meshnode's dependencies.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"
)

func main() {
	ca := flag.String("ca", "", "certificate of shop.test; without it the client uses no TLS")
	rate := flag.Int("rate", 0, "calls per second; 0 runs the interoperability cases")
	flag.Parse()
	creds, err := insecure.NewCredentials(), error(nil)
	if *ca != "" {
		if creds, err = credentials.NewClientTLSFromFile(*ca, "shop.test"); err != nil {
			log.Fatal(err)
		}
	}
	conn, err := grpc.NewClient("passthrough:///"+flag.Arg(0), grpc.WithTransportCredentials(creds), grpc.WithNoProxy())
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if *rate > 0 {
		load(ctx, pb.NewTestServiceClient(conn), *rate)
		return
	}
	cases := []func(context.Context, pb.TestServiceClient, ...grpc.CallOption){
		interop.DoEmptyUnaryCall, interop.DoLargeUnaryCall, interop.DoClientStreaming, interop.DoServerStreaming,
		interop.DoPingPong, interop.DoEmptyStream, interop.DoTimeoutOnSleepingServer, interop.DoCancelAfterBegin,
		interop.DoCancelAfterFirstResponse, interop.DoCustomMetadata, interop.DoStatusCodeAndMessage, interop.DoSpecialStatusMessage,
	}
	for _, run := range cases { // a failed case ends the process
		run(ctx, pb.NewTestServiceClient(conn))
	}
	interop.DoUnimplementedMethod(ctx, conn)
	interop.DoUnimplementedService(ctx, pb.NewUnimplementedServiceClient(conn))
	fmt.Println(len(cases)+2, "cases passed")
}

// load prints a line for each second of calls, and at the end the result.
func load(ctx context.Context, client pb.TestServiceClient, rate int) {
	var ended atomic.Bool
	var lost atomic.Int64
	var calls sync.WaitGroup
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		ended.Store(true)
	}()
	sent := 0
	for begun := time.Now(); !ended.Load(); sent++ {
		time.Sleep(time.Until(begun.Add(time.Duration(sent) * time.Second / time.Duration(rate))))
		if sent%rate == rate-1 {
			fmt.Println("running")
		}
		calls.Go(func() {
			if _, err := client.EmptyCall(ctx, &pb.Empty{}); err != nil && lost.Add(1) < 10 {
				log.Print(err)
			}
		})
	}
	calls.Wait()
	fmt.Printf("%d of %d calls lost\n", lost.Load(), sent)
}
