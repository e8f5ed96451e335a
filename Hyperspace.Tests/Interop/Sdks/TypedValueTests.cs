using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>How the C# client reads JSON as a type. Handlers, outputs and answers share these rules.</summary>
public sealed class TypedValueTests
{
    [Fact]
    public void Nested_and_polymorphic_members_match_in_any_style_but_keys_stay()
    {
        var order = Read<Order>("""{"_id":"x","id":1,"new":2,"by_name":{"a_b":[{"$type":"refund","DRY_RUN":true}]}}""");
        Assert.Equal((1, new Refund(DryRun: true)), (order.Id, Assert.Single(order.ByName["a_b"])));
    }

    [Theory]
    [InlineData("""{"exact":0.12345678901234567890123456789012345}""", "$.exact has more digits")]
    [InlineData("""{"exact":1e-40}""", "$.exact has more digits")]
    [InlineData("""{"real":1234567890123456789}""", "$.real has more digits")]
    [InlineData("""{"real":1e400}""", "$.real has more digits")]
    [InlineData("""{"short":1234567.89}""", "$.short has more digits")]
    [InlineData("""{"real":1,"Real":2}""", "$.real is ambiguous")]
    public void Value_that_its_type_would_change_is_rejected(string json, string reason) =>
        Assert.Contains(reason, Assert.Throws<HyperspaceException>(() => Read<Numbers>(json)).Message);

    [Fact]
    public void Numbers_that_their_types_hold_are_read_and_written()
    {
        const string Large = "123456789012345678901234567890123";
        var numbers = Read<Numbers>($$"""{"exact":1.10,"real":0.10000000000000001,"short":0.10000000149011612,"large":{{Large}}}""");
        Assert.Equal((1.1m, 0.1, 0.1f, Large), (numbers.Exact, numbers.Real, numbers.Short, ApiJson.From(numbers.Large).GetRawText()));
    }

    [Fact]
    public void Timestamp_keeps_its_offset_and_its_digits()
    {
        const string Time = "\"2026-03-01T12:00:00.1234567+02:00\"";
        Assert.Equal(Time, ApiJson.From(Read<DateTimeOffset>(Time)).GetRawText());
    }

    private static T Read<T>(string json) => new AnsweredQuestion("", null, JsonElement.Parse(json)).GetAnswer<T>();

    private sealed record Numbers(decimal? Exact, double? Real, float? Short, BigInteger? Large);

    private sealed record Order(int Id, Dictionary<string, List<Step>> ByName);

    [JsonDerivedType(typeof(Refund), "refund")]
    private record Step;

    private sealed record Refund(bool DryRun = false) : Step;
}
