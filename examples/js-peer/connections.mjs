// "Connections" and "Gossip": the libp2p node.
import { once } from 'node:events'
import { TopicValidatorResult, gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { verify } from './envelopes.mjs'
import { attempt, decode } from './schemas.mjs'

/** The defaults of js-libp2p already match the signing policy and message ID of "Gossip". */
export const startNode = me => createLibp2p({
  privateKey: me.key,
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: { identify: identify(), gossip: gossipsub({ allowPublishToZeroTopicPeers: true }) }
})

/** Passes each valid record to `onRecord`. `read` turns bytes into a record, and throws unless the record belongs on this topic. */
export function subscribe (node, topic, read, onRecord) {
  node.services.gossip.topicValidators.set(topic, (_, { data }) => {
    if (data.length > 96 * 1024 || !attempt(() => decode('Envelope', data).version > 1 || verify(data))) return TopicValidatorResult.Reject
    const record = attempt(() => read(data))
    if (record?.topic !== topic) return TopicValidatorResult.Ignore
    onRecord(record)
    return TopicValidatorResult.Accept
  })
  node.services.gossip.subscribe(topic)
}

/** A new neighbor announces its topics a moment after it connects, and earlier messages do not reach it. A neighbor without topics stays silent. */
export const topicsAnnounced = node => once(node.services.gossip, 'subscription-change', { signal: AbortSignal.timeout(5000) }).catch(() => {})

/** Returns the number of neighbors to which the record was sent. */
export const publish = async (node, { topic, bytes }) => (await node.services.gossip.publish(topic, bytes)).recipients.length
