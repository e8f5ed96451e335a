using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Libp2p;

public class BoundedDictionaryTests
{
    private readonly BoundedDictionary<char, int> _full = new(3)
    {
        ['a'] = 1,
        ['b'] = 2,
        ['c'] = 3,
    };

    [Fact]
    public void New_key_at_capacity_evicts_the_oldest_entry_even_after_a_read()
    {
        Assert.Equal(1, _full['a']);
        _full['d'] = 4;
        Assert.False(_full.TryGetValue('a', out _));
        Assert.Equal("b2 c3 d4", Describe());
    }

    [Fact]
    public void Existing_key_when_written_keeps_its_place()
    {
        _full['a'] = 9;
        Assert.False(_full.TryAdd('b', 9));
        Assert.Equal("a9 b2 c3", Describe());
    }

    [Fact]
    public void Existing_key_when_set_as_newest_is_evicted_last()
    {
        _full.SetNewest('a', 9);
        _full['d'] = 4;
        Assert.Equal("c3 a9 d4", Describe());
    }

    [Fact]
    public void Removed_entry_at_capacity_makes_room()
    {
        Assert.True(_full.Remove('b', out var removed));
        _full['d'] = removed;
        Assert.Equal("a1 c3 d2", Describe());
    }

    private string Describe() => string.Join(' ', _full.Select(entry => $"{entry.Key}{entry.Value}"));
}
