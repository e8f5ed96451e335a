using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The pool that a run is stored in. Each pool has its own limit, so runs in one pool never evict runs in another.</summary>
internal enum RunPool
{
    /// <summary>Runs with a reward above <see cref="KeptTrajectory.FailureReward"/>.</summary>
    Runs,

    /// <summary>Runs with a reward of at most <see cref="KeptTrajectory.FailureReward"/>.</summary>
    Failures,

    /// <summary>Runs that repair a failed run.</summary>
    Repairs,
}

/// <summary>
/// A validated run in the working set. It holds the data for ranking and search, and the payload, which is parsed on demand. The signed envelope is in
/// <see cref="IExperienceStore"/>.
/// </summary>
internal sealed class KeptTrajectory
{
    /// <summary>The minimum reward at which a run counts as a success.</summary>
    public const double SuccessReward = 0.7;

    /// <summary>The maximum reward at which a run counts as a failure.</summary>
    public const double FailureReward = 0.3;

    // The measured size of this object, its strings, and its entries in the working set's collections.
    private const int Overhead = 640;

    private readonly ReadOnlyMemory<byte> _payload;
    private readonly uint[] _terms;

    private KeptTrajectory(SignedEnvelope envelope, Trajectory run)
    {
        _payload = envelope.Payload;
        var terms = Trajectories.Terms.Of(run.Input);
        _terms = Trajectories.Terms.HashesOf(terms);
        Id = envelope.Id;
        Author = AuthorNames.Of(envelope.Author);
        Time = envelope.Time;
        Size = envelope.Bytes.Length;
        Goal = Trajectories.Terms.GoalOf(terms);
        Shape = TrajectoryShape.Of(run);
        Reward = run.Reward;
        Tries = run.Tries;
        Successes = run.Successes;
        HasInput = run.Input.Length > 0;
        Repairs = run.Repairs.IsEmpty ? null : Convert.ToHexStringLower(run.Repairs.Span);
        BodyHash = CompactRecord.BodyHashOf(run);
    }

    /// <summary>The run's id, which is the hash of its envelope.</summary>
    public string Id { get; }

    /// <summary>The author's peer id.</summary>
    public string Author { get; }

    /// <summary>The time when the run was signed, according to the author's clock.</summary>
    public HybridTime Time { get; }

    /// <summary>The size of the envelope in bytes.</summary>
    public int Size { get; }

    /// <summary>The hashes of the words in the input, in ascending order.</summary>
    public IReadOnlyList<uint> Terms => _terms;

    /// <summary>A key that is equal for runs that were given the same task.</summary>
    public string Goal { get; }

    /// <summary>A key that is equal for runs that took the same steps with the same parameters.</summary>
    public string Shape { get; }

    /// <summary>The reward, from 0 to 1.</summary>
    public double Reward { get; }

    /// <summary>The number of attempts that the author had made at the goal, including this run, or 0 if unknown.</summary>
    public uint Tries { get; }

    /// <summary>The number of the author's attempts at the goal that succeeded.</summary>
    public uint Successes { get; }

    /// <summary>The SHA-256 hash of the full run as lowercase hex, or null if this is not a compact record.</summary>
    public string? BodyHash { get; }

    /// <summary>Whether the run has an input.</summary>
    public bool HasInput { get; }

    /// <summary>Whether the run succeeded and is not a repair.</summary>
    public bool IsSuccess => !IsRepair && Reward >= SuccessReward;

    /// <summary>Whether the run failed and is not a repair.</summary>
    public bool IsFailure => !IsRepair && Reward <= FailureReward;

    /// <summary>The pool that the run belongs to.</summary>
    public RunPool Pool =>
        IsRepair ? RunPool.Repairs
        : IsFailure ? RunPool.Failures
        : RunPool.Runs;

    /// <summary>Whether the run repairs a failed run. A repair does not count as an independent outcome of its goal (SiriuS, arXiv:2502.04780).</summary>
    public bool IsRepair => Repairs is not null;

    /// <summary>The id of the run that this run repairs, or null if this run is not a repair.</summary>
    public string? Repairs { get; }

    /// <summary>Whether the run is a repair that was verified to succeed. Any other repair is ignored, regardless of the reward that it claims.</summary>
    public bool IsVerifiedRepair => IsRepair && Reward >= SuccessReward;

    /// <summary>The approximate memory usage in bytes.</summary>
    public int Footprint => _payload.Length + (_terms.Length * sizeof(uint)) + Overhead;

    /// <summary>Whether the run can be shown as an example.</summary>
    public bool IsExemplar => IsSuccess || IsVerifiedRepair;

    /// <summary>A total order: by descending reward, then newest first, then by id.</summary>
    public static IComparer<KeptTrajectory> BestFirst { get; } =
        Comparer<KeptTrajectory>.Create(
            (a, b) =>
            {
                var byReward = b.Reward.CompareTo(a.Reward);
                var byTime = byReward != 0 ? byReward : b.Time.CompareTo(a.Time);
                return byTime != 0 ? byTime : string.CompareOrdinal(a.Id, b.Id);
            }
        );

    /// <summary>Parses and returns the signed run. The result is not cached.</summary>
    public Trajectory Parse() => Trajectory.Parser.ParseFrom(_payload.Span);

    /// <summary>
    /// Reads a run received from another peer. Works like <see cref="Read"/>, but also rejects envelopes larger than
    /// <see cref="TrajectoryRules.MaxSharedBytes"/>, which an honest peer never sends.
    /// </summary>
    public static KeptTrajectory? ReadShared(SignedEnvelope envelope, string taskType, out Refusal? refusal)
    {
        if (envelope.Bytes.Length <= TrajectoryRules.MaxSharedBytes)
        {
            return Read(envelope, taskType, out refusal);
        }

        refusal = new Refusal(
            ErrorCodes.TooLarge,
            $"The run is {envelope.Bytes.Length} bytes; the maximum for a shared run is {TrajectoryRules.MaxSharedBytes}. "
                + $"Larger runs must be truncated before they are signed."
        );
        return null;
    }

    /// <summary>Reads a run from a verified envelope. Returns null and sets a refusal if the payload is not a valid run of the task type.</summary>
    public static KeptTrajectory? Read(SignedEnvelope envelope, string taskType, out Refusal? refusal)
    {
        refusal = TrajectoryRules.CheckSize(envelope.Bytes.Length);
        if (refusal is not null)
        {
            return null;
        }

        Trajectory run;
        try
        {
            run = Trajectory.Parser.ParseFrom(envelope.Payload.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            refusal = new Refusal(ErrorCodes.BadEnvelope, "The payload is not a valid trajectory: " + e.Message);
            return null;
        }

        refusal =
            envelope.Type != EnvelopeTypes.Trajectory ? new Refusal(ErrorCodes.BadEnvelope, $"Invalid envelope type {envelope.Type}: expected a trajectory.")
            : run.TaskType != taskType ? new Refusal(ErrorCodes.BadEnvelope, "The trajectory's task type does not match the topic.")
            : TrajectoryRules.Check(run);
        return refusal is null ? new KeptTrajectory(envelope, run) : null;
    }
}
