package nameserver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"meshnode/balancer/shares"
)

// Port is where resolvers ask.
const Port = 53

const (
	maxConnections = 256
	// connectionTime ends a TCP connection, however it is used. Resolvers open another (RFC 7766, 6.2.3).
	connectionTime = 10 * time.Second
	// receiveBuffer holds a few milliseconds of a flood, so that other clients' queries are not dropped with it.
	receiveBuffer = 1 << 20
)

// Counts are totals of queries since the start.
type Counts struct {
	Answered uint64
	Limited  uint64 // told to use TCP, or dropped; and TCP connections that found no room or had to make some
}

// Server answers on UDP and TCP. It reads its sockets itself, because dns.Server starts a goroutine for each packet of a flood.
type Server struct {
	node string
	keys func() [][]byte
	port uint16
	zone atomic.Pointer[Zone]

	listeners map[netip.Addr]*listener
	limiter   limiter
	conns     shares.Table

	answered, limited atomic.Uint64
	probedAt          atomic.Int64 // in Unix nanoseconds
}

// listener is the two sockets of one address.
type listener struct {
	udp    *net.UDPConn
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// NewServer returns a server that has no port open yet. It signs its answers to probes with node and the first key.
func NewServer(node string, keys func() [][]byte) *Server {
	s := &Server{node: node, keys: keys, port: Port, listeners: make(map[netip.Addr]*listener)}
	s.conns.StaleAfter = 2 * time.Second
	return s
}

// Publish answers for zone from now on, at exactly these addresses.
func (s *Server) Publish(zone Zone, addrs []netip.Addr) (firstErr error) {
	s.zone.Store(&zone)
	s.closeExcept(addrs)
	for _, addr := range addrs {
		if s.listeners[addr] == nil {
			firstErr = cmp.Or(firstErr, s.listen(addr))
		}
	}
	return firstErr
}

// Close closes all ports. Publish opens them again.
func (s *Server) Close() { s.closeExcept(nil) }

// Count returns the totals.
func (s *Server) Count() Counts {
	stats := s.conns.Stats()
	return Counts{Answered: s.answered.Load(), Limited: s.limited.Load() + stats.Evicted + stats.Refused}
}

func (s *Server) closeExcept(kept []netip.Addr) {
	for addr, l := range s.listeners {
		if !slices.Contains(kept, addr) {
			l.cancel()
			l.wg.Wait()
			delete(s.listeners, addr)
		}
	}
}

func (s *Server) listen(addr netip.Addr) error {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, s.port)))
	if err != nil {
		return err
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	tcp, err := config.Listen(context.Background(), "tcp", udp.LocalAddr().String())
	if err != nil {
		return errors.Join(err, udp.Close())
	}
	_ = udp.SetReadBuffer(receiveBuffer) // the default works too
	ctx, cancel := context.WithCancel(context.Background())
	l := &listener{udp: udp, cancel: cancel}
	l.wg.Go(func() {
		<-ctx.Done()
		_, _ = udp.Close(), tcp.Close()
	})
	l.wg.Go(func() { s.serveUDP(ctx, udp) })
	l.wg.Go(func() { s.serveTCP(ctx, tcp, &l.wg) })
	s.listeners[addr] = l
	s.probedAt.Store(time.Now().UnixNano())
	return nil
}

func (s *Server) serveUDP(ctx context.Context, conn *net.UDPConn) {
	packet := make([]byte, maxPacketSize)
	for ctx.Err() == nil {
		n, from, err := conn.ReadFromUDPAddrPort(packet)
		if err != nil {
			continue
		}
		treatment := s.limiter.admit(from.Addr(), time.Now())
		if treatment != answerFully {
			s.limited.Add(1)
		}
		if treatment == dropQuery {
			continue
		}
		response := s.respond(packet[:n], true, treatment)
		if response != nil {
			_, _ = conn.WriteToUDPAddrPort(response, from) // the client asks again
		}
	}
}

func (s *Server) serveTCP(ctx context.Context, l net.Listener, wg *sync.WaitGroup) {
	for ctx.Err() == nil {
		conn, err := l.Accept()
		if err != nil {
			select { // descriptors may have run out
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		closeConn, entry := func() { _ = conn.Close() }, new(shares.Entry)
		from, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // it is a TCP address
		if !s.conns.Admit(entry, from.Addr(), maxConnections, closeConn) {
			closeConn()
			continue
		}
		wg.Go(func() {
			defer s.conns.Remove(entry)
			defer closeConn()
			defer context.AfterFunc(ctx, closeConn)()
			s.serveConn(conn)
		})
	}
}

func (s *Server) serveConn(conn net.Conn) {
	const maxQueries = 100
	_ = conn.SetDeadline(time.Now().Add(connectionTime)) // on a closed one the read fails
	framed, packet := &dns.Conn{Conn: conn}, make([]byte, maxPacketSize)
	for range maxQueries {
		n, err := framed.Read(packet)
		if err != nil {
			return
		}
		response := s.respond(packet[:n], false, answerFully)
		if response == nil {
			return
		}
		_, err = framed.Write(response)
		if err != nil {
			return
		}
	}
}

// respond returns nil for a packet that is no query. A reply to a reply could start a loop between two servers.
func (s *Server) respond(packet []byte, isUDP bool, t treatment) []byte {
	var query dns.Msg
	if query.Unpack(packet) != nil || query.Response {
		return nil
	}
	zone, edns, size := s.zone.Load(), query.IsEdns0(), dns.MinMsgSize
	response := new(dns.Msg)
	switch {
	case query.Opcode != dns.OpcodeQuery:
		response.SetRcode(&query, dns.RcodeNotImplemented)
	case len(query.Question) != 1:
		response.SetRcodeFormatError(&query)
	case edns != nil && edns.Version() != 0:
		response.SetRcode(&query, dns.RcodeBadVers)
	case t == askForTCP:
		response.SetReply(&query).Truncated = true
	default:
		response = zone.answer(&query)
		s.answered.Add(1)
	}
	if edns != nil {
		size = min(int(edns.UDPSize()), maxPacketSize)
		s.answerProbe(edns, response.SetEdns0(maxPacketSize, edns.Do()).IsEdns0(), zone.Own)
	}
	if isUDP && response.Len() > size {
		response.Truncate(size)
	}
	packed, err := response.Pack()
	if err != nil {
		return nil
	}
	return packed
}
