using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Runs the background work of the <see cref="PublicExchange"/>, and reports failures of the views and of the index. Records arrive in bounded queues,
/// and not in this mailbox, because strangers control their number.
/// </summary>
internal sealed class ExchangeActor : HandlerActor
{
    private readonly PublicExchange _exchange;
    private readonly CancellationTokenSource _stopping = new();

    public ExchangeActor(PublicExchange exchange)
    {
        _exchange = exchange;
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(DescribeFailingViews() ?? _exchange.IndexProblem)));
        Receive<Status.Failure>(failure =>
        {
            // A restart cancels the previous instance's work.
            if (failure.Cause is not OperationCanceledException)
            {
                throw new InvalidOperationException("The exchange of public records failed.", failure.Cause);
            }
        });
    }

    protected override void PreStart() => _exchange.RunAsync(_stopping.Token).PipeTo(Self);

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private string? DescribeFailingViews() =>
        _exchange.Records.ListFailingTypes() is [_, ..] types ? $"Some records of type {string.Join(", ", types)} could not be processed yet." : null;
}
