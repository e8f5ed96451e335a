using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Models;

namespace Hyperspace.Tests.Inference;

/// <summary>Classifies errors from providers' own documents. The contract tests run a sample of each kind through every user.</summary>
public sealed class ProviderFaultTests
{
    [Theory]
    [InlineData("DeepSeek", 400, "invalid_request_error", "Content Exists Risk", FaultKind.Content)]
    [InlineData("Zhipu", 429, "1112", "您的账户已被锁定,请联系客服解锁", FaultKind.Account)]
    [InlineData("Zhipu", 400, "1301", "System detected potentially unsafe or sensitive content in input or generation.", FaultKind.Content)]
    [InlineData("Zhipu", 400, "1261", "Prompt 超长", FaultKind.Size)]
    [InlineData("Zhipu", 400, "1261", "Prompt exceeds max length", FaultKind.Size)]
    [InlineData("Moonshot", 400, null, "Input token length too long", FaultKind.Size)]
    [InlineData("DashScope", 400, "Arrearage", "Access denied, please make sure your account is in good standing.", FaultKind.Account)]
    [InlineData("DashScope", 400, null, "Range of input length should be [1, 30720]", FaultKind.Size)]
    [InlineData("xAI", 403, "permission-denied", "Content violates usage guidelines.", FaultKind.Content)]
    [InlineData("Groq", 400, "organization_restricted", "Organization has been restricted.", FaultKind.Account)]
    [InlineData("Groq", 498, "capacity_exceeded", "Flex Tier Capacity Exceeded", FaultKind.Busy)]
    [InlineData("Groq", 400, null, "Please reduce the length of the messages or completion.", FaultKind.Size)]
    [InlineData("LiteLLM", 400, "400", "Budget has been exceeded! Current cost: 512.34", FaultKind.Account)]
    [InlineData("OpenAI", 400, "string_above_max_length", "Invalid 'input[3].call_id': string too long.", FaultKind.Parameter)]
    [InlineData("OpenAI", 400, null, "max_tokens is too large: 32000.", FaultKind.Parameter)]
    [InlineData(
        "Anthropic",
        429,
        null,
        "This request would exceed the rate limit of 30,000 input tokens per minute. Reduce the prompt length.",
        FaultKind.Busy
    )]
    public void Error_keeps_its_kind_also_after_passing_through_the_API(string provider, int status, string? code, string message, FaultKind kind)
    {
        var fault = ProviderFault.Read(status, Encoding.UTF8.GetBytes(JsonSerializer.Serialize(new { error = new { code, message } })), key: null);

        Assert.Equal((provider, kind, kind), (provider, fault.Kind, ProviderFault.From(fault.Status, fault.StandardCode, fault.Reason).Kind));
    }
}
