// Written by clients/generate.py. Do not edit.

package lockstep

import "regexp"

// The method and path of the requests that need an Idempotency-Key.
var takesKey = regexp.MustCompile(`^(DELETE /v1/order|POST /v1/order|DELETE /v1/order/byClientOrderId/[^/]+|PUT /v1/order/byClientOrderId/[^/]+|DELETE /v1/order/[^/]+|PUT /v1/order/[^/]+|POST /v1/participant/killSwitch|DELETE /v1/participant/order|DELETE /v1/participant/order/[^/]+|POST /v1/wallet/accounts/[^/]+/limits|POST /v1/wallet/accounts/[^/]+/metadata|POST /v1/wallet/accounts/[^/]+/status|POST /v1/wallet/balance_transfer|POST /v1/wallet/holds|POST /v1/wallet/transfers)$`)
