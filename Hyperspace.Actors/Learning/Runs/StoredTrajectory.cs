using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The categories of runs that are held in memory. Each category (pool) has its own size limit, so runs in one pool never evict runs in another.
/// </summary>
internal enum RunPool
{
    /// <summary>Runs that did not fail.</summary>
    Runs,

    /// <summary>Failed runs.</summary>
    Failures,

    /// <summary>Runs that repair a failed run.</summary>
    Repairs,

    /// <summary>Outlines of runs.</summary>
    Outlines,

    /// <summary>Records that retract a run. They are stored and published like runs, but are never held in memory.</summary>
    Retractions = 4,

    /// <summary>Records that replace a run's verdict. They are stored like retractions.</summary>
    Verdicts = 5,
}

/// <summary>
/// A validated run that is held in memory. It contains the data needed for ranking and search. It also contains the serialized run, which is parsed on demand.
/// </summary>
internal sealed class StoredTrajectory
{
    // The measured size of this object, its strings, and its entries in the working set's collections.
    private const int OverheadBytes = 640;

    private readonly uint[] _terms;
    private readonly string[] _providers;
    private ReadOnlyMemory<byte> _payload;
    private string[] _excludedProviders = [];
    private StoredTrajectory? _filtered;

    // Boxed, so that other threads see the whole value or none.
    private StrongBox<string?>? _exclusion;

    /// <summary>Creates the entry of a valid run.</summary>
    public StoredTrajectory(string id, string author, Audience audience, HybridTime time, Trajectory run)
    {
        _payload = run.ToByteArray();
        _terms = SearchTokenizer.GetTermSet(run.Input);
        Id = id;
        TaskType = run.TaskType;
        Author = author;
        Time = time;
        Pool = GetPool(run);
        Goal = Wording.GetKey(run.Input);
        Shape = TrajectoryShape.Compute(run);
        Reward = run.Reward;
        Tries = run.Tries;
        Successes = run.Successes;
        Detail = (run.Output.Length > 0 ? 2 : 0) + (run.Steps.Any(step => step.Output.Length > 0) ? 1 : 0);
        HasInput = run.Input.Length > 0;
        Repairs = run.Repairs.IsEmpty ? null : Convert.ToHexStringLower(run.Repairs.Span);
        Audience = audience;
        IsOutline = run.IsOutline;
        Retracts = run.Retracts.IsEmpty ? null : Convert.ToHexStringLower(run.Retracts.Span);
        _providers = [.. run.Steps.Select(step => FindProvider(step.Name)).OfType<string>().Distinct(StringComparer.Ordinal)];
    }

    /// <summary>The run's task type.</summary>
    public string TaskType { get; }

    /// <summary>The peers that may receive the run.</summary>
    public Audience Audience { get; }

    /// <summary>The owner of the task that this peer's run records, or null.</summary>
    public TaskOwner? Task { get; init; }

    /// <summary>Whether the record is only the outline of a run.</summary>
    public bool IsOutline { get; }

    /// <summary>The ID of the run that this record retracts, or null if the record is not a retraction. The run has the same author as this record.</summary>
    public string? Retracts { get; }

    /// <summary>The run's ID.</summary>
    public string Id { get; }

    /// <summary>The author's peer id.</summary>
    public string Author { get; }

    /// <summary>The peer IDs of the providers of the tools that the run called.</summary>
    public IReadOnlyList<string> Providers => _providers;

    /// <summary>The time when the run was signed, according to the author's clock.</summary>
    public HybridTime Time { get; }

    /// <summary>The size of the run in bytes.</summary>
    public int Size => _payload.Length;

    /// <summary>The hashes of the words in the input, in ascending order.</summary>
    public IReadOnlyList<uint> Terms => _terms;

    /// <summary>A key that is shared by all runs with the same task input.</summary>
    public string Goal { get; }

    /// <summary>A key that is equal for runs that took the same steps with the same parameters.</summary>
    public string Shape { get; }

    /// <summary>The reward, from 0 to 1.</summary>
    public double Reward { get; }

    /// <summary>The number of times that the author had attempted the same task input, including this run. The value is 0 if unknown.</summary>
    public uint Tries { get; }

    /// <summary>The number of times that the run's author had succeeded on the same task input, counting this run if it succeeded.</summary>
    public uint Successes { get; }

    /// <summary>Orders equally good examples: 2 for an answer, and 1 more for results. A teammate's copy then does not displace a whole run.</summary>
    public int Detail { get; }

    /// <summary>Whether the run has an input.</summary>
    public bool HasInput { get; }

    /// <summary>Whether the run succeeded. Always false for a corrected version of a failed run, which does not count as a separate attempt.</summary>
    public bool IsSuccess => !IsRepair && Verdict.Accepts(Reward) is true;

    /// <summary>Whether the run failed. Always false for a corrected version of another run, which does not count as a separate attempt.</summary>
    public bool IsFailure => !IsRepair && Verdict.Accepts(Reward) is false;

    /// <summary>The pool that the run belongs to.</summary>
    public RunPool Pool { get; }

    /// <summary>
    /// Whether the run is a corrected version of a failed run (SiriuS, arXiv:2502.04780). Such a run does not count as a separate success or failure at the
    /// task.
    /// </summary>
    public bool IsRepair => Repairs is not null;

    /// <summary>If this run corrects a failed run, the id of that failed run. Otherwise null.</summary>
    public string? Repairs { get; }

    /// <summary>
    /// Whether the run is a corrected version of a failed run and was verified to succeed. Unverified corrections are ignored, regardless of the reward that
    /// they claim.
    /// </summary>
    public bool IsVerifiedRepair => IsRepair && Verdict.Accepts(Reward) is true;

    /// <summary>The approximate memory usage in bytes.</summary>
    public int EstimatedBytes => _payload.Length + (_terms.Length * sizeof(uint)) + OverheadBytes;

    /// <summary>Whether the run can be shown as an example.</summary>
    public bool IsExemplar => !IsOutline && (IsSuccess || IsVerifiedRepair) && Exclusion is null;

    /// <inheritdoc cref="ExampleRules.FindExclusion"/>
    public string? Exclusion => (_exclusion ??= new(ExampleRules.FindExclusion(Parse()))).Value;

    /// <summary>A comparer that sorts runs by descending reward, then newest first, then by id.</summary>
    public static IComparer<StoredTrajectory> BestFirst { get; } =
        Comparer<StoredTrajectory>.Create(
            (a, b) =>
            {
                var byReward = b.Reward.CompareTo(a.Reward);
                var byTime = byReward != 0 ? byReward : b.Time.CompareTo(a.Time);
                return byTime != 0 ? byTime : string.CompareOrdinal(a.Id, b.Id);
            }
        );

    /// <summary>Returns the pool that a run belongs to.</summary>
    public static RunPool GetPool(Trajectory run) =>
        run switch
        {
            { Retracts.IsEmpty: false } => RunPool.Retractions,
            { IsOutline: true } => RunPool.Outlines,
            { Repairs.IsEmpty: false } => RunPool.Repairs,
            _ => Verdict.Accepts(run.Reward) is false ? RunPool.Failures : RunPool.Runs,
        };

    /// <summary>Parses and returns the run. The result is not cached.</summary>
    public Trajectory Parse() => Trajectory.Parser.ParseFrom(_payload.Span);

    /// <summary>Returns whether a scope has the run's audience, and its task if it records one.</summary>
    public bool IsIn(ProjectScope scope) => scope.Includes(Audience) && (Task is null || scope.Owns(Task.Tenant));

    /// <summary>
    /// Returns the run without the results and error messages of some tool providers, and without verbatim copies of them. Only the protocol's own error
    /// codes are kept. The copy has the same ID and is cached.
    /// </summary>
    public StoredTrajectory WithoutResultsOf(Predicate<string> isExcluded)
    {
        var excluded = Array.FindAll(_providers, isExcluded);
        if (excluded.Length == 0)
        {
            return this;
        }

        if (_filtered is { } cached && cached._excludedProviders.SequenceEqual(excluded))
        {
            return cached;
        }

        var run = Parse();
        ResultRemoval.RemoveResults(run, step => FindProvider(step.Name) is { } provider && excluded.Contains(provider), new Redactor(Audience.Private));

        var copy = (StoredTrajectory)MemberwiseClone();
        copy._payload = run.ToByteArray();
        copy._excludedProviders = excluded;
        copy._filtered = null;
        copy._exclusion = null;
        _filtered = copy;
        return copy;
    }

    /// <summary>
    /// Reads a run received from another peer. Works like <see cref="Read(SignedEnvelope)"/>, but also rejects envelopes larger than
    /// <see cref="TrajectoryRules.MaxSharedEnvelopeBytes"/>, which an honest peer never sends.
    /// </summary>
    public static StoredTrajectory? ReadRemote(SignedEnvelope envelope, string taskType, out Refusal? refusal)
    {
        if (envelope.Bytes.Length <= TrajectoryRules.MaxSharedEnvelopeBytes)
        {
            return Read(envelope, taskType, out refusal);
        }

        refusal = new Refusal(
            ErrorCodes.TooLarge,
            $"The run is {envelope.Bytes.Length} bytes; the maximum for a shared run is {TrajectoryRules.MaxSharedEnvelopeBytes}. "
                + $"Larger runs must be truncated before they are signed."
        );
        return null;
    }

    /// <summary>Reads a run of any task type from a verified envelope. Returns null if it is invalid.</summary>
    public static StoredTrajectory? Read(SignedEnvelope envelope) => Read(envelope, null, out _);

    /// <summary>Reads a run from a verified envelope. Returns null and sets a refusal if the payload is not a valid run of the task type.</summary>
    public static StoredTrajectory? Read(SignedEnvelope envelope, string? taskType, out Refusal? refusal)
    {
        var run = envelope.Type == EnvelopeTypes.Trajectory ? envelope.TryParse(Trajectory.Parser) : null;
        refusal = TrajectoryRules.ValidateSize(envelope.Bytes.Length) ?? Validate(envelope, run, taskType);
        return refusal is null ? new(envelope.Id, AuthorIdCache.GetString(envelope.Author), envelope.Audience, envelope.Time, run!) : null;
    }

    /// <summary>Returns the peer ID in a network tool's ID, or null for any other name.</summary>
    public static string? FindProvider(string tool)
    {
        var slash = tool.IndexOf('/', StringComparison.Ordinal);
        return slash > 0 && PeerId.TryParse(tool[..slash], out var provider) ? AuthorIdCache.GetString(provider) : null;
    }

    private static Refusal? Validate(SignedEnvelope envelope, Trajectory? run, string? taskType)
    {
        if (run is null)
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The record is not a valid run.");
        }

        if (taskType is not null && run.TaskType != taskType)
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The run is for a different task type than the gossip topic that it was sent on.");
        }

        // A slot would evade a takedown, and a separate body would evade review.
        if (run.Retracts.IsEmpty && envelope.Slot.Length > 0)
        {
            return new Refusal(ErrorCodes.BadEnvelope, "A run must not have a slot.");
        }

        if (!run.BodyHash.IsEmpty && envelope.Audience.CircleId is not null)
        {
            return new Refusal(ErrorCodes.BadEnvelope, "A circle's run must not be truncated.");
        }

        return TrajectoryRules.Validate(run);
    }
}
