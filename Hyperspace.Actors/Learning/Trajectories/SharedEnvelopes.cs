using System.Collections.Immutable;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// An immutable set of the signed records (envelopes) that peers share for a task type, apart from its runs. The records contain playbook changes and ratings
/// of example runs. While the task type is loaded in memory, the set holds the full records. While the task type is unloaded, the set holds only their ids,
/// plus the few records that have arrived since the unloading.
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

    /// <summary>The initial state, which applies from startup until the task type is first loaded into memory.</summary>
    public static SharedEnvelopes Unknown { get; } = new(false, NoEnvelopes, []);

    /// <summary>Whether <see cref="Ids"/> is complete.</summary>
    public bool IsKnown { get; }

    /// <summary>The signed records that arrived while the task type was not loaded in memory, in order of arrival.</summary>
    public ImmutableList<SignedEnvelope> Deferred { get; }

    /// <summary>The ids of all signed records, in no particular order. Records that are buffered until the task type is loaded are included.</summary>
    public IEnumerable<string> Ids => _envelopes.Keys.Concat(Deferred.Select(envelope => envelope.Id));

    /// <summary>Returns the envelope with the given id, or null if it is not in memory.</summary>
    public SignedEnvelope? Find(string id) => _envelopes.GetValueOrDefault(id) ?? Deferred.Find(envelope => envelope.Id == id);

    /// <summary>Returns true if the envelope is stored but is not in memory. Reading the envelope then requires loading the task type.</summary>
    public bool IsPassivated(string id) => _envelopes.TryGetValue(id, out var envelope) && envelope is null;

    /// <summary>Returns the state after the task type has been loaded into memory with the given envelopes.</summary>
    public SharedEnvelopes WithActive(IEnumerable<SignedEnvelope> envelopes) =>
        new(true, NoEnvelopes.SetItems(envelopes.Select(envelope => KeyValuePair.Create(envelope.Id, (SignedEnvelope?)envelope))), Deferred);

    /// <summary>Returns the state after the task type has been unloaded from memory. Only the envelope ids are retained.</summary>
    public SharedEnvelopes Passivate() =>
        new(IsKnown, NoEnvelopes.SetItems(_envelopes.Keys.Select(id => KeyValuePair.Create(id, default(SignedEnvelope)))), Deferred);

    /// <summary>
    /// Buffers an envelope that arrived while the task type is not loaded in memory. Returns the same instance if the envelope is already known or the buffer
    /// is full.
    /// </summary>
    public SharedEnvelopes Defer(SignedEnvelope envelope) =>
        Deferred.Count >= MaxDeferred || _envelopes.ContainsKey(envelope.Id) || Deferred.Exists(known => known.Id == envelope.Id)
            ? this
            : new(IsKnown, _envelopes, Deferred.Add(envelope));

    /// <summary>Returns the state with the deferred envelopes removed.</summary>
    public SharedEnvelopes WithoutDeferred() => new(IsKnown, _envelopes, []);
}
