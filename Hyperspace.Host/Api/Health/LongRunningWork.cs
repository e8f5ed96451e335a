using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Converts a peer's long-running operations to their API representation.</summary>
internal static class LongRunningWork
{
    /// <summary>Returns the peer's long-running operations that are currently in progress.</summary>
    public static IReadOnlyList<Dto.LongWork> List(ActorSystem peer) =>
        [
            .. BackgroundWork
                .For(peer)
                .InProgress.Select(work => new Dto.LongWork(
                    work.Description,
                    work.Done,
                    work.Total,
                    work.LastOutput.Length > 0 ? work.LastOutput : null,
                    Math.Round(work.Elapsed.TotalSeconds, 3)
                )),
        ];

    /// <summary>Formats a list of long-running operations as text, in the same format that the log uses.</summary>
    public static string Format(IEnumerable<Dto.LongWork> operations) =>
        string.Join("; ", operations.Select(work => new WorkProgress(work.What, work.Done, work.Total, work.Said ?? "", TimeSpan.FromSeconds(work.Seconds))));
}
