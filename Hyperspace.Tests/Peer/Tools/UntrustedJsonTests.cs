using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Tests.Tools;

public class UntrustedJsonTests
{
    [Theory]
    [InlineData(" {}\n")]
    [InlineData("[1]")]
    [InlineData("\"a\"")]
    [InlineData("-1")]
    [InlineData("0")]
    [InlineData("true")]
    [InlineData("false")]
    [InlineData("null")]
    public void Every_kind_of_value_is_kept(string json) => Assert.Equal(json, UntrustedJson.Sanitize(json));

    [Fact]
    public void Plain_text_is_rejected_without_a_copy()
    {
        var text = new string('t', 1_000_000);
        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Null(UntrustedJson.Sanitize(text));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, text.Length / 2);
    }
}
