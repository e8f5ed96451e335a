using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Passes derived lessons to their playbook's curator, which signs them.</summary>
internal sealed class LessonWriter(IReadOnlyActorRegistry registry)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly Refusal NoResponse = new(ErrorCodes.Timeout, "The lesson was not saved in time. Check the disk or the database.");

    /// <summary>Saves a lesson.</summary>
    public Task<Reply<LessonInfo>> SaveAsync(ILessonCommand command) =>
        registry.Get<LearningKeys.Curators>().AskEntityAsync<LessonInfo>(command, Timeout, (_, _) => NoResponse);

    /// <summary>Saves lessons in order, and adds the reasons for their refusals to those of earlier rejections.</summary>
    public async Task<ReflectionEnded> SaveAllAsync(IEnumerable<ILessonCommand> commands, IEnumerable<string> rejected)
    {
        var replies = new List<Reply<LessonInfo>>();
        foreach (var command in commands)
        {
            replies.Add(await SaveAsync(command).ConfigureAwait(false));
        }

        return new(
            [.. replies.Select(reply => reply.Value).OfType<LessonInfo>()],
            [.. rejected, .. replies.Select(reply => reply.Refusal?.Message).OfType<string>()]
        );
    }
}
