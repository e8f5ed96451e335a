using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Host.Pay;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the cost that a provider reports for a stream whose channel fails mid-stream.</summary>
public sealed class StreamCostTests : LongTimeoutTestKit
{
    private static readonly RegisteredTool Tool = new(new ToolDefinition("tell", "", [], "{}", Amount.MicroUsdc(10), 1), new ToolProvider("echo", "{}"));

    [Fact]
    public async Task Provider_reports_the_cost_when_it_is_known()
    {
        var ended = Assert.Single(await StreamAsync(ErrorCodes.ChannelNotFound)).Ended;
        Assert.Equal((false, 0UL), (ended.Ok, ended.CostMicro));
    }

    [Theory]
    [InlineData(ErrorCodes.Timeout)]
    [InlineData(ErrorCodes.JournalFailed)]
    public async Task Provider_reports_no_cost_while_a_charge_may_still_be_persisted(string code) =>
        Assert.Equal(RpcStatus.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => StreamAsync(code))).Status);

    /// <summary>Returns the response frames of a one-token stream whose channel rejects the charge with the given error code.</summary>
    private async Task<List<ToolStreamFrame>> StreamAsync(string code)
    {
        var registry = ActorRegistry.For(Sys);
        registry.Register<ActorKeys.PayeeChannels>(Sys.ActorOf(Props.Create(() => new FailingChannel(code))));
        var catalog = new ToolCatalog(ChannelPair.Payee.PeerId, new ToolRunners([new EchoRunner()]), new SchemaCache())
        {
            State = new ToolRegistryState(ToolRegistryState.Empty.Tools.Add("tell", Tool), ToolRegistryState.Empty.Servers),
        };
        var services = new PeerServices(
            ChannelPair.Payee,
            new PeerOptions { DataDirectory = "" },
            null!,
            null!,
            null!,
            null!,
            TimeProvider.System,
            null!,
            new Circles.FakePeerDirectory()
        );
        var seller = new Seller(
            services,
            catalog,
            new PaidStreams(registry, TimeProvider.System),
            new ToolResultCache(),
            _ => { },
            new CallLog(NullLogger.Instance, TimeProvider.System),
            quotas: null!
        );
        var request = new ToolStreamRequest
        {
            RequestId = "s",
            Tool = "tell",
            Params = "{}",
            Voucher = ChannelPair.Voucher(100),
            LimitMicro = 100,
            Agreed = ToolDescriptors.ToWire(ToolPrice.From(Tool.Definition)),
        };
        var call = new RpcCall(ChannelPair.Payer.PeerId, RpcMethods.ToolStream, request.ToByteArray(), DateTimeOffset.MaxValue);
        var frames = new List<ToolStreamFrame>();
        await foreach (var frame in new ToolRpc(seller).StreamAsync(call, CancellationToken.None))
        {
            frames.Add(ToolStreamFrame.Parser.ParseFrom(frame.Span));
        }

        return frames;
    }

    private sealed class FailingChannel : ReceiveActor
    {
        public FailingChannel(string code)
        {
            var state = ChannelPair.OpenPayee;
            Receive<PayeeChannelCommands.AddToBalance>(take => Sender.Tell(state.Decide(take).Reply));
            Receive<PayeeChannelCommands.Get>(get => Sender.Tell(state.Decide(get).Reply));
            Receive<MeteringCommands.Meter>(_ => Sender.Tell(new Refusal(code, "It fails.")));
        }
    }
}
