using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>The calls with which a follower serves agents. They go only to the leader, and hold no token's secret.</summary>
internal static class AgentMessages
{
    /// <summary>A follower's small requests since its last batch. The reply is a batch with one result for each.</summary>
    public sealed record Batch(object[] Items) : IResponsePart
    {
        public bool IsLarge => false;

        public bool IsLast => true;
    }

    /// <summary>Asks for the <see cref="AgentPass"/> of a token, by the SHA-256 hash of its secret in hex.</summary>
    public sealed record Admit(string SecretHash) : IInternalMessage;

    /// <summary>Asks for the <see cref="LessonSnapshot"/> of an agent's tools.</summary>
    public sealed record GetLessons(ProjectScope Scope, string TaskType, IReadOnlyList<string>? Tools, IReadOnlyDictionary<string, string>? Signatures)
        : IInternalMessage;

    /// <summary>The lessons from feedback and the other lessons that an agent may receive, best first.</summary>
    public sealed record LessonSnapshot(LessonInfo[] Conventions, LessonInfo[] Advice) : IInternalMessage;

    /// <summary>Reports the IDs of the lessons that a run received.</summary>
    public sealed record Delivered(ProjectScope Scope, string[] Lessons) : IInternalMessage;

    /// <summary>The parts of a run that only the leader can check. The reply has the checked values.</summary>
    /// <param name="Scope">The scope that records the run.</param>
    /// <param name="RunId">The run's ID.</param>
    /// <param name="Lessons">The cited lessons. The reply keeps those that the scope may have received.</param>
    /// <param name="Errors">The tools' errors. The reply masks the words that the tenant's earlier runs passed to tools.</param>
    /// <param name="Calls">The ID of the network's tool in each of a token's calls. The reply keeps the calls that this peer saw.</param>
    public sealed record RunClaims(ProjectScope Scope, string RunId, string[] Lessons, string[] Errors, string[] Calls) : IInternalMessage;

    /// <summary>Checks whether an end user was erased since a time. If so, the leader erases the given run, and refuses.</summary>
    public sealed record CheckErasure(string User, DateTimeOffset Since, string TaskType, Audience Audience, string? RunId) : IInternalMessage;

    /// <summary>Reports a stored run, with the words that it passed to tools. It has effects if it crashed, has a rating or has a failed call.</summary>
    public sealed record Recorded(string Locator, string? Tenant, string Wording, bool HasEffects, bool HasFailures, CheckErasure? Erasure) : IInternalMessage;

    /// <summary>Reports stored feedback, with the run's earlier verdict.</summary>
    public sealed record Rated(string Locator, bool? WasAccepted, bool WasReviewed, bool IsWithdrawn) : IInternalMessage;

    /// <summary>Reports stored feedback that concerns no tool, so the leader need not read its run. Equal reports in one batch are sent once.</summary>
    public sealed record Counted(string TaskType, Audience Audience, bool IsCompared) : IInternalMessage;

    /// <summary>The reply to a report.</summary>
    public sealed record Noted : IInternalMessage;

    /// <summary>Passes on feedback that is not a stored conversation's first.</summary>
    public sealed record SubmitFeedback(RunFeedback Feedback, ProjectScope Scope) : IInternalMessage;

    /// <summary>Passes on a request to the playbook's reflector.</summary>
    public sealed record BeginReflection(ReflectionCommands.Begin Command) : IInternalMessage;
}

/// <summary>The leader's answer about a valid token, from after a request arrived. It therefore reflects every acknowledged change.</summary>
/// <param name="TokenId">The token's ID.</param>
/// <param name="Scope">The scope of its requests, or null if only the leader serves them.</param>
/// <param name="Warnings">The warnings for its agent.</param>
public sealed record AgentPass(string TokenId, ProjectScope? Scope, string[] Warnings) : IInternalMessage
{
    /// <summary>Whether the peer may write to the scope's audience.</summary>
    internal bool CanWrite { get; init; }

    /// <summary>A number that increases whenever the scope's lessons may have changed.</summary>
    internal long LessonsVersion { get; init; }

    /// <summary>The leader's time in Unix milliseconds. One clock must decide which of a rater's verdicts is the later one.</summary>
    internal long TimeMs { get; init; }

    internal Comparison[] Comparisons { get; init; } = [];

    /// <summary>A playbook's holdout: the share of conversations that it holds out, and its start in Unix milliseconds.</summary>
    internal sealed record Comparison(string TaskType, double Share, long ResumedMs) : IInternalMessage;
}
