using Akka.Actor;
using Hyperspace.Actors.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>What a peer does that takes long, as the API has it.</summary>
internal static class Underway
{
    /// <summary>What a peer does now.</summary>
    public static IReadOnlyList<Dto.LongWork> Of(ActorSystem peer) =>
        [
            .. BackgroundWork
                .Of(peer)
                .Underway.Select(work => new Dto.LongWork(
                    work.What,
                    work.Done,
                    work.Total,
                    work.Said.Length > 0 ? work.Said : null,
                    Math.Round(work.Elapsed.TotalSeconds, 3)
                )),
        ];

    /// <summary>In words, as the log has them.</summary>
    public static string InWords(IEnumerable<Dto.LongWork> underway) =>
        string.Join("; ", underway.Select(work => new WorkProgress(work.What, work.Done, work.Total, work.Said ?? "", TimeSpan.FromSeconds(work.Seconds))));
}
