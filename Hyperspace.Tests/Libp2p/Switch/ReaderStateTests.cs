using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

public class ReaderStateTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Buffers_are_released_once_whether_the_stream_closes_before_or_after_the_read_ends(bool isBefore)
    {
        var state = new ReaderState();
        state.Begin();
        var first = isBefore ? state.Close() : state.End();
        var second = isBefore ? state.End() : state.Close();
        Assert.Equal((false, true), (first, second));
        Assert.False(state.Close());
        Assert.Throws<ObjectDisposedException>(() => state.Begin());
    }

    [Fact]
    public void Stream_allows_only_one_reader_at_a_time()
    {
        var state = new ReaderState();
        state.Begin();
        Assert.Throws<InvalidOperationException>(() => state.Begin());
        Assert.False(state.End());
        state.Begin();
    }
}
