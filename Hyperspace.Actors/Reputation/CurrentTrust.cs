namespace Hyperspace.Actors.Reputation;

/// <summary>The trust table of the reputation actor, for readers on any thread.</summary>
/// <param name="self">This peer's id.</param>
internal sealed class CurrentTrust(string self) : ITrust
{
    // Until the journal is read, there is no provisional trust: an author may be a known liar.
    private volatile Entry _current = new(TrustTable.Of(ReputationState.Empty(self, confirmations: 0), DateTimeOffset.MinValue), 0);

    /// <inheritdoc/>
    public long Version => _current.Version;

    /// <summary>Told of each new table; set before the first one.</summary>
    public Action<TrustTable>? Changed { get; set; }

    /// <summary>The latest table.</summary>
    public TrustTable Table => _current.Table;

    /// <inheritdoc/>
    public double WeightOf(string peerId) => _current.Table.WeightOf(peerId);

    /// <inheritdoc/>
    public double EarnedBy(string peerId) => _current.Table.EarnedBy(peerId);

    /// <inheritdoc/>
    public double WitnessWeightOf(string peerId) => _current.Table.WitnessWeightOf(peerId);

    /// <inheritdoc/>
    public double ReputationOf(string peerId) => _current.Table.ReputationOf(peerId);

    /// <inheritdoc/>
    public bool HasNegativeEvidence(string peerId) => _current.Table.HasNegativeEvidence(peerId);

    /// <summary>Replaces the table, unless both are equal. Called by the reputation actor only, and at a member by who follows it.</summary>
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
