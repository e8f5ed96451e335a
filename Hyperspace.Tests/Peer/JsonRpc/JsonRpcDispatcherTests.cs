using System.ComponentModel.DataAnnotations;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.JsonRpc;

public class JsonRpcDispatcherTests
{
    private static readonly JsonRpcDispatcher Dispatcher = new(
        [
            ApiMethod.Create((Echo request, CancellationToken _) => Task.FromResult(request.Text)),
            ApiMethod.Create((Price request, CancellationToken _) => Task.FromResult((long)(request.Amount * 1_000_000))),
            ApiMethod.Create(
                (Refuse _, CancellationToken _) =>
                    Task.FromException<string>(JsonRpcException.FromRefusal(new Refusal(ErrorCodes.BudgetExceeded, "Raise the budget.")))
            ),
            ApiMethod.Create((Fail _, CancellationToken _) => Task.FromException<string>(new InvalidOperationException("inside"))),
        ],
        NullLogger<JsonRpcDispatcher>.Instance
    );

    [Theory]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo","params":{"text":"hi"}}""", """{"jsonrpc":"2.0","result":"hi","id":1}""")]
    [InlineData("""{"jsonrpc":"2.0","id":"a","method":"price","params":{"amount":0.003}}""", """{"jsonrpc":"2.0","result":3000,"id":"a"}""")]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"price","params":{"amount":"0.003"}}""", """{"jsonrpc":"2.0","result":3000,"id":1}""")]
    public async Task Response_contains_the_result_and_the_request_id(string request, string reply) => Assert.Equal(reply, await DispatchAsync(request));

    [Theory]
    [InlineData("""{"method":"recursive.answer","params":{"wait":false}}""", false)]
    [InlineData("""{"method":"recursive.resume","params":{"wait":false}}""", false)]
    [InlineData("""{"method":"recursive.answer","params":{"input":{"wait":false}}}""", true)]
    public void Stop_aborts_an_answer_or_a_resumption_only_if_it_waits(string request, bool isAborted) =>
        Assert.Equal(isAborted, CallScanner.OnlyWaits(Encoding.UTF8.GetBytes(request)));

    [Theory]
    [InlineData("", -32700)]
    [InlineData("{", -32700)]
    [InlineData("[]", -32600)]
    [InlineData("1", -32600)]
    [InlineData("""{"id":1,"method":"echo"}""", -32600)]
    [InlineData("""{"jsonrpc":"2.0","id":{},"method":"echo"}""", -32600)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":5}""", -32600)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"nothing"}""", -32601)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo"}""", -32602)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo","params":["hi"]}""", -32602)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo","params":{"text":5}}""", -32602)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo","params":{"text":"\ud800"}}""", -32700)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"echo","params":{"text":"much too long"}}""", -32602)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"price","params":{"amount":-1}}""", -32007)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"price","params":{"amount":0.0000001}}""", -32007)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"price","params":{"amount":"1e3"}}""", -32007)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"price","params":{"amount":true}}""", -32602)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"refuse","params":null}""", -32001)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"refuse"}""", -32001)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"fail"}""", -32603)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"refuse","param":{}}""", -32600)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"refuse","Parameters":{}}""", -32600)]
    [InlineData("""{"jsonrpc":"2.0","id":1,"method":"refuse","session":{}}""", -32001)]
    public async Task Invalid_or_failed_request_returns_the_expected_error_code(string request, int code)
    {
        var reply = JsonNode.Parse((await DispatchAsync(request))!)!;
        Assert.Equal(code, reply["error"]!["code"]!.GetValue<int>());
        Assert.NotEmpty(reply["error"]!["message"]!.GetValue<string>());
    }

    [Fact]
    public void Every_error_code_maps_to_a_unique_number()
    {
        var codes = typeof(ErrorCodes).GetFields().Select(f => (string)f.GetRawConstantValue()!).Order(StringComparer.Ordinal);
        Assert.Equal(codes, JsonRpcException.Table.Select(t => t.Code).Order(StringComparer.Ordinal));
        Assert.Equal(JsonRpcException.Table.Count(), JsonRpcException.Table.Select(t => t.Number).Distinct().Count());
        Assert.All(JsonRpcException.Table, t => Assert.Equal(t.Number, JsonRpcException.FromRefusal(new Refusal(t.Code, "No.")).Code));
    }

    [Theory]
    [InlineData(ErrorCodes.InvalidParams, -32602)]
    [InlineData(ErrorCodes.Internal, -32603)]
    [InlineData(ErrorCodes.JournalFailed, -32024)]
    [InlineData(ErrorCodes.OperationDenied, -32025)]
    [InlineData(ErrorCodes.LoopDetected, -32026)]
    public void Error_numbers_are_stable(string code, int number) => Assert.Contains((number, code), JsonRpcException.Table);

    [Fact]
    public async Task Refusal_keeps_its_error_code_and_internal_error_hides_the_exception_message()
    {
        Assert.Contains("BUDGET_EXCEEDED", await DispatchAsync("""{"jsonrpc":"2.0","id":1,"method":"refuse"}"""), StringComparison.Ordinal);
        Assert.DoesNotContain("inside", await DispatchAsync("""{"jsonrpc":"2.0","id":1,"method":"fail"}"""), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Notification_gets_no_response() => Assert.Null(await DispatchAsync("""{"jsonrpc":"2.0","method":"echo","params":{"text":"hi"}}"""));

    [Fact]
    public async Task Batch_returns_a_response_for_each_call_except_notifications()
    {
        var reply = JsonNode
            .Parse(
                (
                    await DispatchAsync(
                        """[{"jsonrpc":"2.0","id":1,"method":"echo","params":{"text":"a"}},5,{"jsonrpc":"2.0","method":"echo","params":{"text":"b"}},{"jsonrpc":"2.0","id":2,"method":"nothing"}]"""
                    )
                )!
            )!
            .AsArray();
        Assert.Equal(3, reply.Count);
        Assert.Equal("a", reply[0]!["result"]!.GetValue<string>());
        Assert.Equal(-32600, reply[1]!["error"]!["code"]!.GetValue<int>());
        Assert.Equal(-32601, reply[2]!["error"]!["code"]!.GetValue<int>());
    }

    [Fact]
    public async Task Oversized_batch_and_deeply_nested_JSON_are_rejected()
    {
        Assert.Contains(
            "-32600",
            await DispatchAsync("[" + string.Join(',', Enumerable.Repeat("1", ApiLimits.MaxBatchCalls + 1)) + "]"),
            StringComparison.Ordinal
        );
        Assert.Contains("-32700", await DispatchAsync(new string('[', 100_000)), StringComparison.Ordinal);
    }

    private static async Task<string?> DispatchAsync(string request)
    {
        RequestScope.Begin(ApiCaller.Owner);
        return await Dispatcher.DispatchAsync(Encoding.UTF8.GetBytes(request), null, CancellationToken.None) is { } reply
            ? Encoding.UTF8.GetString(reply)
            : null;
    }

    [Method("echo", Allow.Owner, ResultText.Trusted)]
    private sealed record Echo([MaxLength(10)] string Text) : IRequest<string>;

    [Method("price", Allow.Owner, ResultText.Trusted)]
    private sealed record Price(decimal Amount) : IRequest<long>;

    [Method("refuse", Allow.Owner, ResultText.Trusted)]
    private sealed record Refuse : IRequest<string>;

    [Method("fail", Allow.Owner, ResultText.Trusted)]
    private sealed record Fail : IRequest<string>;
}
