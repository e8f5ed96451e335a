using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Host;

public class ApiResultContractTests
{
    [Theory]
    [InlineData("""{"allowed":true,"code":null,"reason":null,"remaining":0.1}""", true)]
    [InlineData("""{"allowed":true,"code":null,"reason":null,"remaining":0.1,"more":1}""", false)]
    [InlineData("""{"allowed":true,"code":null,"reason":null}""", false)]
    public void Result_with_an_extra_or_missing_member_fails_validation(string result, bool fits)
    {
        var error = Record.Exception(() => ApiResultContract.Check(typeof(GuardVerdict), JsonNode.Parse(result)!));
        Assert.Equal(fits, error is null);
        Assert.True(error is null or JsonException, error?.ToString());
    }
}
