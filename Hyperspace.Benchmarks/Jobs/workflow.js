// The Temporal workflow that corresponds to a task of one step.
import { proxyActivities } from '@temporalio/workflow'

const { convert } = proxyActivities({ startToCloseTimeout: '10 minutes' })

export const task = text => convert(text)
