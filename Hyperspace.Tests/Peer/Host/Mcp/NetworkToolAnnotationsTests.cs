using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class NetworkToolAnnotationsTests
{
    private static readonly Tool Reader = new("p/t", "t", "", [], null, 0, 0, "USDC", "p", 0, 0, "gossip", "trusted", null, "public")
    {
        Annotations = new DeclaredAnnotations("Reader", ReadOnlyHint: true, null, IdempotentHint: true, null),
    };

    [Theory]
    [InlineData(0, false, true, false)]
    [InlineData(1, false, false, false)]
    [InlineData(0, true, false, true)]
    public void Pinned_tool_is_read_only_only_if_it_is_free_and_trusted(int price, bool isStranger, bool isReadOnly, bool isDestructive)
    {
        var annotations = NetworkToolAnnotations.ForPinnedTool(Reader with { Price = price }, isStranger);
        Assert.Equal((isReadOnly, isReadOnly, isDestructive), (annotations.ReadOnlyHint, annotations.IdempotentHint == true, annotations.DestructiveHint));
    }

    [Fact]
    public void Strangers_hints_are_marked_as_untrusted() =>
        Assert.Equal("hints (untrusted): read-only, idempotent", NetworkToolAnnotations.Format(Reader, isStranger: true));
}
