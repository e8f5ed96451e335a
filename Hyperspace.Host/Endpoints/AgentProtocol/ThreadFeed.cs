using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Streams a thread's events across consecutive runs, regardless of which API started each run.</summary>
/// <param name="store">The thread store.</param>
/// <param name="threads">The thread operations, which provide a thread's runs.</param>
/// <param name="runs">The run operations, which report a run's changes.</param>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="time">The clock.</param>
internal sealed class ThreadFeed(ThreadStore store, ProtocolThreads threads, ProtocolRuns runs, A2aTaskService tasks, TimeProvider time)
{
    /// <summary>Yields the events of a thread's runs in the same format as the stream of a single run.</summary>
    public async IAsyncEnumerable<(string Event, JsonNode Data)> StreamRunsAsync(string threadId, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var run in WatchRunsAsync(threadId, since: null, cancellationToken))
        {
            await foreach (var evt in runs.StreamAsync(run, RunRequest.ParseStreamModes(null), endsAtInterrupt: false, cancellationToken))
            {
                yield return evt;
            }
        }
    }

    /// <summary>Yields the events of a thread's runs that match a filter.</summary>
    public async IAsyncEnumerable<ThreadEvent> StreamEventsAsync(
        string threadId,
        EventFilter filter,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (var evt in StreamEventsAsync(threadId, filter.Since, cancellationToken))
        {
            if (filter.Matches(evt))
            {
                yield return evt;
            }
        }
    }

    private async IAsyncEnumerable<ThreadEvent> StreamEventsAsync(string threadId, long? since, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var run in WatchRunsAsync(threadId, since, cancellationToken))
        {
            var before = await runs.GetStateBeforeAsync(run, cancellationToken);
            foreach (var evt in RunEvents.CreateStartEvents(run, before))
            {
                yield return evt;
            }

            await foreach (var (change, now, detail) in runs.WatchAsync(run.Id, cancellationToken))
            {
                var events = change switch
                {
                    RunChange.Stopped => RunEvents.CreateStopEvents(now, detail, await runs.GetStateBeforeAsync(now, cancellationToken)),
                    RunChange.Resumed => [RunEvents.CreateResumeEvent(now, detail, time.GetUtcNow())],
                    _ => [RunEvents.CreateProgressEvent(now, detail, time.GetUtcNow())],
                };
                foreach (var evt in events)
                {
                    yield return evt;
                }
            }
        }
    }

    // Yields the latest run and every later run. With a sequence number, also yields earlier runs that have events after it.
    private async IAsyncEnumerable<TaskView> WatchRunsAsync(string threadId, long? since, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        HashSet<TaskId>? reported = null;
        while (store.Find(threadId) is { } thread)
        {
            var next = tasks.WaitForNextTaskAsync();
            var all = await threads.GetRunsAsync(thread, cancellationToken);
            reported ??= [.. all.SkipLast(1).Where(run => since is null || RunEvents.GetLastSequence(run) <= since).Select(run => run.Id)];
            foreach (var run in all)
            {
                if (reported.Add(run.Id))
                {
                    yield return run;
                }
            }

            await next.WaitAsync(cancellationToken);
        }
    }
}
