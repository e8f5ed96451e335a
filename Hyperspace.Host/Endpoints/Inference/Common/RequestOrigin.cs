using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Identifies the runs and end users whose text a model request holds, so that an erasure finds every copy. This type is thread-safe.</summary>
internal sealed class RequestOrigin(Audience audience, string taskType, string? user)
{
    private const int BytesPerSource = 32;

    private readonly Lock _gate = new();
    private readonly HashSet<Source> _sources = [new(audience, taskType, RunId: null, user)];
    private volatile bool _isErased;

    /// <summary>The request's end user, or else that of the response that it continues.</summary>
    public string? User { get; private set; } = user;

    public string TaskType => taskType;

    /// <summary>Whether an erasure has named one of the sources. Nothing more may then be retained.</summary>
    public bool IsErased => _isErased;

    /// <summary>The approximate size in memory, which grows with a conversation.</summary>
    public long Bytes => GetSources().Count * (long)BytesPerSource;

    public void AddRun(string runId) => Add([new(audience, taskType, runId, User)]);

    /// <summary>Adds the sources of a stored response that the request repeats.</summary>
    /// <exception cref="ModelRequestException">The response belongs to another end user.</exception>
    public void Include(RequestOrigin earlier) => Include(earlier.User, earlier.GetSources());

    /// <inheritdoc cref="Include(RequestOrigin)"/>
    public void Include(ProviderIdOwner earlier) =>
        Include(earlier.User, [.. earlier.TaskTypes.Select(type => new Source(earlier.Audience, type, earlier.RunId, earlier.User))]);

    public void Apply(ErasureTarget target)
    {
        if (GetSources().Exists(source => target.Covers(source.Audience, source.TaskType) && target.Names(source.RunId, source.User)))
        {
            _isErased = true;
        }
    }

    private void Include(string? earlierUser, List<Source> sources)
    {
        // A run has one user, so an erasure of the other would miss it.
        if (User is not null && earlierUser is not null && User != earlierUser)
        {
            throw ModelRequestException.Invalid("Invalid user: the request continues another user's response. Pass that user, or start a new conversation.");
        }

        User ??= earlierUser;
        Add(sources);
    }

    private void Add(List<Source> sources)
    {
        lock (_gate)
        {
            _sources.UnionWith(sources);
        }
    }

    private List<Source> GetSources()
    {
        lock (_gate)
        {
            return [.. _sources];
        }
    }

    private sealed record Source(Audience Audience, string TaskType, string? RunId, string? User);
}
