using System.Collections.Immutable;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// An immutable set of a task type's shared signed records (envelopes), excluding runs. The records contain playbook changes and ratings of example runs. While
/// the task type is loaded in memory, the set holds the full records. After the task type is unloaded, the set keeps only their ids. It also buffers a few
/// records that arrive in the meantime.
/// </summary>
internal sealed class SharedEnvelopes
{
    /// <summary>The maximum number of signed records that are buffered while the task type is not loaded in memory.</summary>
    public const int MaxDeferred = 64;

    private static readonly ImmutableDictionary<string, SignedEnvelope?> NoEnvelopes = ImmutableDictionary.Create<string, SignedEnvelope?>(
        StringComparer.Ordinal
    );

    // Keyed by id. A null value means that the envelope is stored but not in memory, because the task type is passivated.
    private readonly ImmutableDictionary<string, SignedEnvelope?> _envelopes;

    private SharedEnvelopes(bool isKnown, ImmutableDictionary<string, SignedEnvelope?> envelopes, ImmutableList<SignedEnvelope> deferred) =>
        (IsKnown, _envelopes, Deferred) = (isKnown, envelopes, deferred);

    /// <summary>The initial state, in which the stored records are not yet known. It lasts until the task type's data is first loaded.</summary>
    public static SharedEnvelopes Unknown { get; } = new(false, NoEnvelopes, []);

    /// <summary>Whether <see cref="Ids"/> is complete.</summary>
    public bool IsKnown { get; }

    /// <summary>The signed records that arrived while the task type was not loaded in memory, in order of arrival.</summary>
    public ImmutableList<SignedEnvelope> Deferred { get; }

    /// <summary>
    /// The ids of all signed records, in no particular order. This includes buffered records that are waiting for the task type's data to be loaded.
    /// </summary>
    public IEnumerable<string> Ids => _envelopes.Keys.Concat(Deferred.Select(envelope => envelope.Id));

    /// <summary>Returns the envelope with the given id, or null if it is not in memory.</summary>
    public SignedEnvelope? Find(string id) => _envelopes.GetValueOrDefault(id) ?? Deferred.Find(envelope => envelope.Id == id);

    /// <summary>Returns true if a signed record is stored on disk but is not in memory. To read such a record, first load its task type into memory.</summary>
    public bool IsPassivated(string id) => _envelopes.TryGetValue(id, out var envelope) && envelope is null;

    /// <summary>Returns the state after the task type's data, including the given signed records, has been loaded.</summary>
    public SharedEnvelopes WithActive(IEnumerable<SignedEnvelope> envelopes) =>
        new(true, NoEnvelopes.SetItems(envelopes.Select(envelope => KeyValuePair.Create(envelope.Id, (SignedEnvelope?)envelope))), Deferred);

    /// <summary>Returns the state after the task type has been unloaded from memory. Only the envelope ids are retained.</summary>
    public SharedEnvelopes Passivate() =>
        new(IsKnown, NoEnvelopes.SetItems(_envelopes.Keys.Select(id => KeyValuePair.Create(id, default(SignedEnvelope)))), Deferred);

    /// <summary>
    /// Buffers a signed record that arrived while the task type's data was not in memory. Returns the same instance if the record is already known or the
    /// buffer is full.
    /// </summary>
    public SharedEnvelopes Defer(SignedEnvelope envelope) =>
        Deferred.Count >= MaxDeferred || _envelopes.ContainsKey(envelope.Id) || Deferred.Exists(known => known.Id == envelope.Id)
            ? this
            : new(IsKnown, _envelopes, Deferred.Add(envelope));

    /// <summary>Returns the state with an empty buffer of deferred signed records.</summary>
    public SharedEnvelopes WithoutDeferred() => new(IsKnown, _envelopes, []);
}
