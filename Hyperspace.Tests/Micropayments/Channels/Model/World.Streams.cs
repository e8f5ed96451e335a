using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <content>
/// Streams that are paid for as they are delivered. A stream breaks on the payer's side when the payer queries its cost; the payee does not notice and
/// continues.
/// </content>
internal sealed partial class World
{
    private readonly List<StreamAtPayee> _streams = [];

    private void BeginStream()
    {
        var price = (ulong)_random.Next(1, 200);
        if (!Payer.IsOpen || Payer.Decide(ChannelPair.Pay($"s{_requests++}", price)) is not PayDecision.Issue { Event: var issued })
        {
            return;
        }

        _payer.Commit(issued, () => _network.Add(() =>
            {
                var decision = Payee.Decide(new PayeeChannelCommands.AddToBalance(_channelId, _payerId, Signed(issued.CumulativeMicro)));
                _payee.Commit(decision.Event, () =>
                {
                    if (decision.Reply is VoucherAccepted)
                    {
                        _streams.Add(new StreamAtPayee(issued.RequestId) { LimitMicro = price });
                    }
                    else
                    {
                        _network.Add(() => EndStream(issued.RequestId, 0));
                    }
                });
            }));
    }

    /// <summary>Makes the payer raise the cost limit of a stream that it is still reading.</summary>
    private void Raise()
    {
        if (Payer.InFlight.Keys.FirstOrDefault(id => id.StartsWith('s')) is not { } id)
        {
            return;
        }

        var (raised, _) = Payer.Decide(new MeteringCommands.Raise(ChannelPair.Key, id, Amount.MicroUsdc((ulong)_random.Next(1, 100))));
        if (raised is null)
        {
            return;
        }

        var limit = Payer.InFlight[id].PriceMicro + raised.ByMicro;
        _payer.Commit(raised, () => _network.Add(() =>
            {
                var decision = Payee.Decide(new PayeeChannelCommands.AddToBalance(_channelId, _payerId, Signed(raised.CumulativeMicro)));
                _payee.Commit(decision.Event, () =>
                {
                    if (decision.Reply is VoucherAccepted && _streams.Find(stream => stream.Id == id) is { } running)
                    {
                        running.LimitMicro = Math.Max(running.LimitMicro, limit);
                    }
                });
            }));
    }

    /// <summary>Delivers a sent voucher without its request, so that the payee's balance grows before the request arrives.</summary>
    private void TakeEarly()
    {
        if (_sent.Count > 0)
        {
            _payee.Commit(Payee.Decide(new PayeeChannelCommands.AddToBalance(_channelId, _payerId, _sent[_random.Next(_sent.Count)].Voucher)).Event, () => { });
        }
    }

    private void Meter()
    {
        if (_streams.Count > 0)
        {
            Meter(_streams[_random.Next(_streams.Count)]);
        }
    }

    /// <summary>Charges for some tokens and then delivers them.</summary>
    private void Meter(StreamAtPayee stream)
    {
        var total = Math.Min(stream.LimitMicro, stream.CostMicro + (ulong)_random.Next(1, 60));
        if (stream.IsPaying || total == stream.CostMicro)
        {
            return;
        }

        var decision = Payee.Decide(new MeteringCommands.Meter(_channelId, _payerId, stream.Id, Amount.MicroUsdc(stream.CostMicro), Amount.MicroUsdc(total)));
        stream.IsPaying = true;
        _payee.Commit(decision.Event, () =>
        {
            stream.IsPaying = false;
            if (decision.Reply is VoucherAccepted)
            {
                _servedMicro += total - stream.CostMicro;
                stream.CostMicro = total;
            }
            else
            {
                End(stream);
            }
        });
    }

    private void EndStream()
    {
        if (_streams.Find(stream => !stream.IsPaying) is { } stream)
        {
            End(stream);
        }
    }

    /// <summary>Makes the payee end a stream and report its cost, which the payer records if it is still reading.</summary>
    private void End(StreamAtPayee stream)
    {
        _streams.Remove(stream);
        _network.Add(() => EndStream(stream.Id, stream.CostMicro));
    }

    private void EndStream(string id, ulong costMicro)
    {
        if (Payer.Resolve(new MeteringCommands.EndStream(ChannelPair.Key, id, Amount.MicroUsdc(costMicro))) is { } resolved)
        {
            _resolvedByPayer[id] = resolved.Accepted;
            _payer.CommitLater(resolved);
        }
    }

    /// <summary>The payee's state for one stream.</summary>
    private sealed class StreamAtPayee(string id)
    {
        public string Id => id;

        /// <summary>The maximum cost that the stream's vouchers cover.</summary>
        public ulong LimitMicro { get; set; }

        /// <summary>The cost of the tokens that have been paid for and delivered.</summary>
        public ulong CostMicro { get; set; }

        /// <summary>Whether the charge for the next tokens is being journaled.</summary>
        public bool IsPaying { get; set; }
    }
}
