package machines

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/e2e/lab"
)

// RedisFailoverLimit is how long writes to Redis may fail after a power cut.
const RedisFailoverLimit = 15 * time.Second

// RedisLossWindow is how far from a fault of the primary a confirmed write may be lost.
const RedisLossWindow = 2 * time.Second

// listRedisOrders returns the orders that have both their login and their job.
const listRedisOrders = `local orders = {}
for _, key in ipairs(redis.call("keys", "sess:*")) do
	local order = string.match(redis.call("get", key), "order.:(%d+)")
	if order and redis.call("exists", "bull:orders:order-" .. order) == 1 then orders[#orders + 1] = order end
end
return orders`

// EnterRedisShop is EnterShop for a shop with connect-redis, BullMQ and Socket.IO's adapter. It takes the orders of a Ledger.
func (w *World) EnterRedisShop() {
	w.EnterShop("")
	w.Must(`cp ~/meshnode/e2e/lab/machines/testdata/redisshop/* . && npm pkg set type=module && npm install --omit=optional \
		express express-session connect-redis redis bullmq ioredis socket.io @socket.io/redis-adapter socket.io-client`)
}

// LogIn returns a check that the visitor is still logged in, at any server.
func (w *World) LogIn() (expect func(server int)) {
	w.Must(`login=$(curl -fi -X POST web-2/0 | grep -o 'connect.sid=[^;]*')`)
	return func(server int) { w.Show(fmt.Sprintf(`curl -fb "$login" web-%d`, server), "^order 0$") }
}

// ReadRedisOrders returns the numbers whose login and job are in the Redis of EnterRedisShop.
func (w *World) ReadRedisOrders() map[int64]bool {
	return w.readNumbers("meshnode db shell redis -- -e eval_ro '" + listRedisOrders + "' 0")
}

// AwaitRedisProtected is AwaitProtected for the shop's Redis.
func (w *World) AwaitRedisProtected() (primary int) {
	w.T.Helper()
	return w.awaitProtected("shop-redis")
}

// AwaitShipping waits until a new job reaches the visitors of all servers.
func (w *World) AwaitShipping() {
	w.T.Helper()
	w.Await("timeout 10 node listen.js -$RANDOM$RANDOM")
}

// RunReboot runs a command that reboots that many servers, and returns its output. A server of the lab only halts, so this boots it.
func (w *World) RunReboot(command string, count int) string {
	w.T.Helper()
	w.Must(command + " >~/reboot.log 2>&1 & reboot=$!")
	for range count {
		var halted int
		lab.Eventually(w.T, 6*time.Minute, func() error {
			halted = slices.IndexFunc(w.processes, hasEnded)
			_, err := w.Run("kill -0 $reboot")
			if halted < 0 && err == nil {
				return fmt.Errorf("no server halts:\n%s", w.Must("cat ~/reboot.log"))
			}
			return nil
		})
		if halted < 0 {
			w.T.Fatalf("the command has ended early:\n%s", w.Must("cat ~/reboot.log"))
		}
		w.RestorePower(halted + 1)
	}
	return w.Show("wait $reboot; code=$?; cat ~/reboot.log; [ $code = 0 ]")
}

// Span is the time within which a fault has begun.
type Span struct{ From, To time.Time }

// ExpectBoundedLoss checks the orders so far. hit is zero unless the last fault has hit the primary.
func (l *Ledger) ExpectBoundedLoss(what string, hit Span) {
	l.w.T.Helper()
	lost := l.TakeLost()
	for _, number := range slices.Sorted(maps.Keys(lost)) {
		order := lost[number]
		distance := max(order.Begun.Sub(hit.To), hit.From.Sub(order.Confirmed))
		if distance > RedisLossWindow {
			l.w.T.Fatalf("%s: order %d is lost, which began at %s, %s from the fault", what, number,
				order.Begun.Format(time.StampMilli), distance)
		}
	}
}
