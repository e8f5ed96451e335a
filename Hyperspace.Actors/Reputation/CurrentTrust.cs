namespace Hyperspace.Actors.Reputation;

/// <summary>Provides thread-safe access to the reputation actor's latest trust table.</summary>
/// <param name="self">This peer's id.</param>
internal sealed class CurrentTrust(string self) : ITrust
{
    // Grant no provisional trust until the journal is recovered, because an author may already be known to lie.
    private volatile Entry _current = new(TrustTable.From(ReputationState.Empty(self, confirmations: 0), DateTimeOffset.MinValue), 0);

    /// <inheritdoc/>
    public long Version => _current.Version;

    /// <summary>A callback that is invoked with each new table. Set it before the first update.</summary>
    public Action<TrustTable>? Changed { get; set; }

    /// <summary>The latest trust table.</summary>
    public TrustTable Table => _current.Table;

    /// <inheritdoc/>
    public double GetWeight(string peerId) => _current.Table.GetWeight(peerId);

    /// <inheritdoc/>
    public double GetEarnedWeight(string peerId) => _current.Table.GetEarnedWeight(peerId);

    /// <inheritdoc/>
    public double GetWitnessWeight(string peerId) => _current.Table.GetWitnessWeight(peerId);

    /// <inheritdoc/>
    public double GetReputation(string peerId) => _current.Table.GetReputation(peerId);

    /// <inheritdoc/>
    public bool HasNegativeEvidence(string peerId) => _current.Table.HasNegativeEvidence(peerId);

    /// <summary>
    /// Replaces the trust table if its values have changed. Normally only the reputation actor calls this method. On a cluster member, the method is instead
    /// called whenever a replicated copy of the table arrives.
    /// </summary>
    public void Update(TrustTable table)
    {
        if (!table.HasSameValuesAs(_current.Table))
        {
            _current = new Entry(table, _current.Version + 1);
            Changed?.Invoke(table);
        }
    }

    private sealed record Entry(TrustTable Table, long Version);
}
