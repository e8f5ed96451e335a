using System.Collections.Immutable;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>Finds tokens by name or task type, so that no command visits every token. This type is immutable.</summary>
/// <typeparam name="TKey">The key under which the owner stores a token.</typeparam>
internal sealed record TokenIndex<TKey>
    where TKey : notnull
{
    public static TokenIndex<TKey> Empty { get; } = new();

    private ImmutableDictionary<string, ImmutableHashSet<TKey>> ByName { get; init; } = [];

    private ImmutableDictionary<string, ImmutableHashSet<TKey>> ByTaskType { get; init; } = [];

    public IEnumerable<TKey> FindByName(string name) => ByName.GetValueOrDefault(name, []);

    public IEnumerable<TKey> FindByTaskTypes(IEnumerable<string> taskTypes) => taskTypes.SelectMany(type => ByTaskType.GetValueOrDefault(type, [])).Distinct();

    public TokenIndex<TKey> Add(TKey key, ScopedToken token) => Change(token, keys => keys.Add(key));

    public TokenIndex<TKey> Remove(TKey key, ScopedToken token) => Change(token, keys => keys.Remove(key));

    private TokenIndex<TKey> Change(ScopedToken token, Func<ImmutableHashSet<TKey>, ImmutableHashSet<TKey>> change)
    {
        return new() { ByName = Apply(ByName, token.Name), ByTaskType = (token.GetGrant()?.TaskTypes ?? []).Aggregate(ByTaskType, Apply) };

        ImmutableDictionary<string, ImmutableHashSet<TKey>> Apply(ImmutableDictionary<string, ImmutableHashSet<TKey>> index, string term) =>
            change(index.GetValueOrDefault(term, [])) is { IsEmpty: false } keys ? index.SetItem(term, keys) : index.Remove(term);
    }
}
