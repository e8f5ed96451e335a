// A worker of BullMQ or Temporal that returns the first kilobyte of its text.
import { fileURLToPath } from 'node:url'

const [kind, port, atOnce] = process.argv.slice(2)
const convert = async text => text.slice(0, 1000)
process.once('disconnect', () => process.exit())

if (kind === 'bullmq') {
  const { Worker } = await import('bullmq')
  await new Worker('convert', job => convert(job.data.text), { connection: { host: '127.0.0.1', port }, concurrency: Number(atOnce) }).waitUntilReady()
  process.send('started')
} else {
  const { NativeConnection, Worker } = await import('@temporalio/worker')
  const worker = await Worker.create({
    connection: await NativeConnection.connect({ address: `127.0.0.1:${port}` }),
    taskQueue: 'convert',
    workflowsPath: fileURLToPath(new URL('workflow.js', import.meta.url)),
    activities: { convert },
    maxConcurrentActivityTaskExecutions: Number(atOnce),
  })
  process.send('started')
  await worker.run()
}
