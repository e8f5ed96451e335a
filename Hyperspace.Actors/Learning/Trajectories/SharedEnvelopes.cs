using System.Collections.Immutable;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// An immutable set of the signed envelopes, other than runs, that peers share for a task type. These envelopes contain playbook changes and ratings of example
/// runs. While the task type is active, the set holds the full envelopes. While the task type is passivated, the set holds only their ids and the few envelopes
/// that have arrived since.
/// </summary>
internal sealed class SharedEnvelopes
{
    /// <summary>The maximum number of envelopes that are buffered until the task type is active.</summary>
    public const int MaxDeferred = 64;

    private static readonly ImmutableDictionary<string, SignedEnvelope?> NoEnvelopes = ImmutableDictionary.Create<string, SignedEnvelope?>(
        StringComparer.Ordinal
    );

    // Keyed by id. A null value means that the envelope is stored but not in memory, because the task type is passivated.
    private readonly ImmutableDictionary<string, SignedEnvelope?> _envelopes;

    private SharedEnvelopes(bool isKnown, ImmutableDictionary<string, SignedEnvelope?> envelopes, ImmutableList<SignedEnvelope> deferred) =>
        (IsKnown, _envelopes, Deferred) = (isKnown, envelopes, deferred);

    /// <summary>The initial state, before the task type has been activated for the first time since startup.</summary>
    public static SharedEnvelopes Unknown { get; } = new(false, NoEnvelopes, []);

    /// <summary>Whether <see cref="Ids"/> is complete.</summary>
    public bool IsKnown { get; }

    /// <summary>The envelopes that arrived while the task type was passivated, in order of arrival.</summary>
    public ImmutableList<SignedEnvelope> Deferred { get; }

    /// <summary>The ids of all envelopes, including deferred envelopes, in no particular order.</summary>
    public IEnumerable<string> Ids => _envelopes.Keys.Concat(Deferred.Select(envelope => envelope.Id));

    /// <summary>Returns the envelope with the given id, or null if it is not in memory.</summary>
    public SignedEnvelope? Find(string id) => _envelopes.GetValueOrDefault(id) ?? Deferred.Find(envelope => envelope.Id == id);

    /// <summary>Returns true if the envelope is known but not in memory. The task type must then be activated to load it.</summary>
    public bool IsPassivated(string id) => _envelopes.TryGetValue(id, out var envelope) && envelope is null;

    /// <summary>Returns the state for an active task type that holds the given envelopes.</summary>
    public SharedEnvelopes WithActive(IEnumerable<SignedEnvelope> envelopes) =>
        new(true, NoEnvelopes.SetItems(envelopes.Select(envelope => KeyValuePair.Create(envelope.Id, (SignedEnvelope?)envelope))), Deferred);

    /// <summary>Returns the state for a passivated task type, which retains only the envelope ids.</summary>
    public SharedEnvelopes Passivate() =>
        new(IsKnown, NoEnvelopes.SetItems(_envelopes.Keys.Select(id => KeyValuePair.Create(id, default(SignedEnvelope)))), Deferred);

    /// <summary>
    /// Buffers an envelope that arrived while the task type is passivated. Returns the same instance if the envelope is already known or the buffer is full.
    /// </summary>
    public SharedEnvelopes Defer(SignedEnvelope envelope) =>
        Deferred.Count >= MaxDeferred || _envelopes.ContainsKey(envelope.Id) || Deferred.Exists(known => known.Id == envelope.Id)
            ? this
            : new(IsKnown, _envelopes, Deferred.Add(envelope));

    /// <summary>Returns the state with the deferred envelopes removed.</summary>
    public SharedEnvelopes WithoutDeferred() => new(IsKnown, _envelopes, []);
}
