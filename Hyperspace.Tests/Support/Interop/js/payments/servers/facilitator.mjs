// The stock x402 facilitator, which verifies payments and settles them on chain.
import { x402Facilitator } from '@x402/core/facilitator'
import { toFacilitatorEvmSigner } from '@x402/evm'
import { ExactEvmScheme as FacilitatorScheme } from '@x402/evm/exact/facilitator'
import { account, terms, wallet } from './chain.mjs'

export const network = `eip155:${terms.chainId}`
// If the last argument ends with "impatient", the facilitator waits only a second for a block.
export const patience = process.argv.at(-1).endsWith('impatient') ? { timeout: 1000 } : {}
const waitForTransactionReceipt = options => wallet.waitForTransactionReceipt({ ...options, ...patience })
const signer = toFacilitatorEvmSigner({ ...wallet, waitForTransactionReceipt, address: account.address })
export const facilitator = new x402Facilitator().register(network, new FacilitatorScheme(signer))
