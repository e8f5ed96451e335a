using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Tests.Common;

public class ReplyTests
{
    private static readonly Refusal Refused = new(ErrorCodes.Internal, "Refused by the actor.");

    [Fact]
    public void Value_round_trips_through_a_message()
    {
        var reply = Reply<string>.FromMessage("result");
        Assert.True(reply is { Value: "result", Refusal: null, IsRefused: false });
        Assert.Equal("result", reply.ToMessage());
    }

    [Fact]
    public void Refusal_round_trips_through_a_message()
    {
        var reply = Reply<string>.FromMessageOrRefuse(Refused);
        Assert.True(reply is { Value: null, IsRefused: true, IsUnexpected: false });
        Assert.Same(Refused, reply.ToMessage());
    }

    [Fact]
    public void Refusal_is_not_a_value_even_if_the_value_type_is_object() => Assert.Same(Refused, Reply<object>.FromMessage(Refused).Refusal);

    [Fact]
    public void Value_may_be_an_interface() => Assert.Equal("result", Reply<IComparable>.FromMessage("result").Value);

    [Fact]
    public void FromMessage_throws_on_an_unexpected_type() => Assert.Throws<InvalidOperationException>(() => Reply<string>.FromMessage(1));

    [Fact]
    public void FromMessageOrRefuse_returns_an_internal_error_on_an_unexpected_type()
    {
        var reply = Reply<string>.FromMessageOrRefuse(1);
        Assert.True(reply.IsUnexpected);
        Assert.Equal(new Refusal(ErrorCodes.Internal, "Expected a reply of type String or Refusal, but received Int32."), reply.Refusal);
    }
}
