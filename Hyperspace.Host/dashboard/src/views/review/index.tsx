import type { JSX } from 'preact'
import { isReviewPage } from '../../auth'
import { Card, Empty } from '../../components'
import { useQuery } from '../../data'
import { count, number } from '../../format'
import { peer } from '../../peer'
import { useFilter } from '../../route'
import { Accepted, Corrections, Drafts } from './history'
import { Shortcut } from './keys'
import { type Queue, type Shown, useQueue } from './queue'
import { describeRating, Rate } from './rate'
import { discarded, draftProblem } from './storage'

const maxCounted = 1000

/** The queue of unrated runs. The filter `type` selects a task type, and `run` opens one run first. */
export function Review(): JSX.Element {
  const review = useQueue()
  const { shown, loadError } = review
  const isLost = loadError?.code === 'DISCONNECTED'
  // The dashboard has its own banner for a lost connection.
  const lost = isReviewPage && 'The peer is not responding and may be restarting. Reconnecting automatically…'
  const problem = (isLost ? lost : loadError?.message) || draftProblem.value
  return (
    <div class="review">
      {problem && (
        <p class="banner" role="alert">
          {problem}
        </p>
      )}
      {shown && (
        <div class="columns wide-left">
          <Current review={review} shown={shown} />
          <div>
            {!isReviewPage && <TaskTypes onChange={review.setTaskType} />}
            <Drafts except={shown.queue.run ? shown.runId : null} onOpen={review.openDraft} />
            <Corrections of={shown.queue.corrections} onOpen={review.open} onChanged={review.refresh} />
            <Accepted of={shown.queue.accepted ?? []} onOpen={review.open} />
          </div>
        </div>
      )}
    </div>
  )
}

function Current({ review, shown }: { review: Queue; shown: Shown }): JSX.Element {
  const { queue, runId } = shown
  const { lastChange, rated } = review
  const progress = rated > 0 ? `${queue.reviewer ?? 'You'} rated ${count(rated, 'run')}` : queue.reviewer
  const note = (
    <div class="queue-state">
      {queue.waiting > 0 && <span class="status busy">{`${number(queue.waiting)}${queue.waiting >= maxCounted ? '+' : ''} waiting`}</span>}
      <Shortcut keys="ArrowLeft" disabled={shown.depth === 0} onClick={() => history.back()}>
        Back
      </Shortcut>
    </div>
  )
  return (
    <Card title={queue.run?.taskType ?? 'Queue'} note={note}>
      <div class="last-rating">
        <span role="status">
          {progress}
          {lastChange && `, and ${describeRating(lastChange.rating)} the last.`}
          {discarded.value && <span> A draft was discarded.</span>}
        </span>
        {(lastChange || discarded.value) && (
          <Shortcut keys="Control+Z" class="plain" onClick={review.undo}>
            Undo
          </Shortcut>
        )}
      </div>
      {queue.run && runId ? (
        <Rate key={runId} run={queue.run} runId={runId} shown={shown} error={review.saveError} onRate={review.rate} onSkip={review.skip} />
      ) : (
        <NoRun review={review} shown={shown} />
      )}
    </Card>
  )
}

function NoRun({ review, shown }: { review: Queue; shown: Shown }): JSX.Element {
  const step = (label: string, onClick: () => void): JSX.Element => (
    <button type="button" class="more" onClick={onClick}>
      {label}
    </button>
  )
  const { notice } = shown.queue
  let content = <Empty title={notice ? 'This link needs an update' : 'No run is waiting'}>{notice ?? 'New runs appear here by themselves.'}</Empty>
  if (shown.runId) {
    content = (
      <Empty title="This run is not available">
        It may have expired or been erased.
        <br />
        {step('Show the queue', review.skip)}
      </Empty>
    )
  } else if (review.skipped > 0) {
    content = (
      <Empty title={`You skipped ${count(review.skipped, 'run')}`}>
        Nothing else is waiting.
        <br />
        {step('Show skipped runs', review.showSkipped)}
      </Empty>
    )
  }
  return (
    <>
      {content}
      {review.saveError && (
        <p class="error" role="alert">
          {review.saveError}
        </p>
      )}
    </>
  )
}

function TaskTypes({ onChange }: { onChange(taskType: string): void }): JSX.Element {
  const [chosen] = useFilter('type')
  const types = useQuery(() => peer.playbook.status({ playbooks: false, taskTypes: { trustedOnly: true, limit: 100 } }), 0, 30_000).data?.taskTypes ?? []
  // The focus leaves the list, or typed words would select another type.
  function choose(select: HTMLSelectElement): void {
    onChange(select.value)
    select.blur()
  }
  return (
    <select aria-label="Task type" class="queue-filter" value={chosen} onChange={event => choose(event.currentTarget)}>
      {[...new Set(['', ...types.map(type => type.taskType), chosen])].map(type => (
        <option key={type} value={type}>
          {type || 'All task types'}
        </option>
      ))}
    </select>
  )
}
