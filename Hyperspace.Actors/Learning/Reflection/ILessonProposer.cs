using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Turns one kind of stored evidence into prompts, and their answers into lessons. Only its <see cref="ReflectorActor"/> calls it.</summary>
internal interface ILessonProposer
{
    /// <summary>Returns the next request for a model, or null if none is due. The subjects of the requests in flight are busy.</summary>
    Task<ModelRequest?> PlanAsync(ReflectingModel model, IReadOnlySet<object> busy);

    /// <summary>Verifies and saves the answer to one of this proposer's requests. Returns null if the request must be repeated.</summary>
    Task<ReflectionEnded?> CompleteAsync(ModelRequest request, ModelReply reply);
}

/// <summary>A prompt for a model. Each proposer derives a record with the data that it needs to verify the answer.</summary>
/// <param name="Subject">The value that requests share if they must not be in flight together, because each needs the last one's lessons.</param>
/// <param name="Audience">The audience of the runs in the prompt.</param>
/// <param name="Prompt">The prompt.</param>
/// <param name="MaxTokens">The maximum number of output tokens.</param>
/// <param name="Runs">The runs in the prompt. Erasing one of them cancels the request.</param>
internal abstract record ModelRequest(object Subject, Audience Audience, string Prompt, int MaxTokens, IReadOnlyList<LoggedRun> Runs)
{
    /// <summary>The share of the daily tokens that must remain for others after this request.</summary>
    public double ReservedShare { get; init; }

    /// <summary>The agent token that pays for a configured model, or null.</summary>
    public string? TokenId => Runs is [var first, ..] ? first.TokenId : null;
}

/// <summary>The end of a request.</summary>
/// <param name="Answer">The model's answer. Without one, there is a fault.</param>
/// <param name="Tokens">The tokens that were counted.</param>
/// <param name="Fault">The reason that the answer is missing or rests on a part of the prompt, or null.</param>
internal sealed record ModelReply(string? Answer, int Tokens, ModelFault? Fault);

/// <summary>The model that asks for work: an adapter's, or the configured one if the name is null.</summary>
/// <param name="Configured">The setting <c>reflection-model</c>, or null.</param>
/// <param name="Name">The name of the adapter's model.</param>
/// <param name="Topic">The adapter's playbook and project.</param>
internal sealed record ReflectingModel(IChatModel? Configured, string? Name = null, ReflectionTopic? Topic = null)
{
    /// <summary>The scope of the adapter that lends the model.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>Whether the adapter asks again soon, so that a batch can grow first.</summary>
    public bool IsBackground { get; init; }

    /// <inheritdoc cref="ReflectionCommands.Begin.Job"/>
    public string? Job { get; init; }

    /// <inheritdoc cref="ReflectionCommands.Begin.JobPrompt"/>
    public string? JobPrompt { get; init; }

    /// <summary>Returns whether the model may read a run. An adapter's model receives only the runs that it has already seen.</summary>
    public bool MayRead(LoggedRun run)
    {
        var usesConfigured = Configured is not null && (run.TokenId is null || Configured is not ModelEndpoint { IsBilled: true });
        var isOwn = Scope.Tenant is null || (run.TokenId is not null && Scope.Allows(run.Playbook.TaskType));
        return Name is null ? usesConfigured : !usesConfigured && run.Model == Name && isOwn;
    }
}
