namespace Hyperspace.Contracts.Circles;

/// <summary>
/// The party that receives the result of a task or a tool call. A result can repeat any lesson, so the work receives only those that this party may read.
/// </summary>
/// <remarks>
/// A handler passes the value back with its own requests, as <c>onBehalfOf</c>. It only narrows a request's scope, so a forged value gains nothing.
/// </remarks>
/// <param name="Peer">The caller's peer ID, or the payer ID of an HTTP buyer. Empty if the caller is unknown.</param>
public sealed record WorkCaller(string Peer)
{
    /// <summary>The maximum length of the text form.</summary>
    public const int MaxLength = 4_096;

    private const string Any = "*";
    private const string Shares = "shared";
    private const string Withholds = "own";

    /// <summary>A caller that may read only public text.</summary>
    public static WorkCaller Stranger { get; } = new("") { Audience = Audience.Public };

    /// <summary>The audience of the scope in which the caller works, or null if it may read all that its peer may. Public if it has no scope.</summary>
    public Audience? Audience { get; init; }

    /// <summary>The only task types that the caller may read, separated by commas, or null for all.</summary>
    public string? TaskTypes { get; init; }

    /// <summary>Whether the seller offers the caller more lessons than the caller may otherwise read.</summary>
    public bool SharesLessons { get; init; }

    /// <summary>Reads the text form. Returns null if the text is invalid.</summary>
    public static WorkCaller? Parse(string text)
    {
        if (text.Length > MaxLength || text.Split('/', 4) is not [Shares or Withholds, var audience, var taskTypes, var peer] fields)
        {
            return null;
        }

        return new(Uri.UnescapeDataString(peer))
        {
            Audience = audience == Any ? null : Audience.FromWire(audience) ?? Audience.Public,
            TaskTypes = taskTypes == Any ? null : taskTypes,
            SharesLessons = fields[0] == Shares,
        };
    }

    /// <summary>Returns the caller of work that a scope starts. Both the scope's agent and the party for which it works receive the result.</summary>
    /// <param name="scope">The scope of the request.</param>
    /// <param name="self">This peer's ID.</param>
    public static WorkCaller Of(ProjectScope scope, string self)
    {
        var served = scope.OnBehalfOf ?? new(self);
        var audience = scope.IsUnrestricted ? served.Audience : scope.Audience;
        var readable = scope.ReadsGeneralLessons ? scope.TaskTypes?.Union([Tasks.TaskTypes.Default]) : scope.TaskTypes;
        return new(served.Peer)
        {
            Audience = served.Audience is null || served.Audience == audience ? audience : Audience.Public,
            TaskTypes = readable is null ? served.TaskTypes : string.Join(',', readable.Where(served.Allows)),
        };
    }

    /// <summary>Returns the caller of another peer's call.</summary>
    /// <param name="peer">The authenticated ID of that peer.</param>
    /// <param name="readers">The limits that the peer stated, or null.</param>
    public static WorkCaller FromWire(string peer, Wire.ResultReaders? readers)
    {
        if (readers is null)
        {
            return new(peer);
        }

        var taskTypes = string.Join(',', readers.TaskTypes.Where(Tasks.TaskTypes.IsTaskType));
        var isValid = taskTypes.Length <= MaxLength / 2;
        return new(peer)
        {
            Audience = isValid && Audience.FromWire(readers.Circle) is { CircleId: not null } circle ? circle : Audience.Public,
            TaskTypes = isValid && readers.TaskTypes.Count > 0 ? taskTypes : null,
        };
    }

    /// <summary>Returns whether the caller may read the lessons of a task type.</summary>
    public bool Allows(string taskType) => TaskTypes?.Split(',').Contains(taskType) ?? true;

    /// <summary>Returns the text form, which is safe in a header and in an environment variable.</summary>
    public override string ToString() => $"{(SharesLessons ? Shares : Withholds)}/{Audience?.Value ?? Any}/{TaskTypes ?? Any}/{Uri.EscapeDataString(Peer)}";
}
