using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Deletes idle threads. A thread outlasts its runs, because a run can wait for an answer for longer than the retention period.</summary>
internal sealed class ThreadExpiry(ThreadStore store, PeerTasks tasks, TimeProvider time) : IExpiringStore
{
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(30);

    /// <inheritdoc/>
    public async Task ExpireAsync(TimeSpan period, CancellationToken cancellationToken)
    {
        foreach (var thread in store.ReadAll().Where(thread => time.GetUtcNow() - thread.UpdatedAt >= period))
        {
            var list = new TaskCommands.List(Limit: 1) { IdPrefix = A2aTaskSubmission.GetTaskIdPrefix(thread.Id), Scope = ProjectScope.Unrestricted };
            switch ((await tasks.AskAsync(list, ListTimeout, cancellationToken)).ToMessage())
            {
                case TaskList { Tasks.Count: 0 }:
                    store.Expire(thread);
                    break;
                case Refusal refusal:
                    throw new IOException(refusal.Message);
            }
        }
    }
}
