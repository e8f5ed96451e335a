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

    private void BeginStream() => SendVoucher(ChannelPair.Pay($"s{_requests++}", (ulong)_random.Next(1, 200)) with { IsStream = true }, (signed, isAccepted) =>
        {
            var stream = new StreamAtPayee(signed.RequestId) { LimitMicro = signed.Price.MicroUnits };
            _streams.Add(stream);
            if (!isAccepted)
            {
                End(stream);
            }
        });

    /// <summary>Makes the payer raise the cost limit of a stream that it is still reading.</summary>
    private void Raise()
    {
        var id = Payer.InFlight.Keys.Where(id => id.StartsWith('s')).Min() ?? "none";
        SendVoucher(new MeteringCommands.Raise(ChannelPair.Key, id, Amount.MicroUsdc((ulong)_random.Next(1, 200))), (signed, isAccepted) =>
        {
            if (isAccepted && _streams.Find(stream => stream.Id == id) is { } running)
            {
                running.LimitMicro = Math.Max(running.LimitMicro, signed.Price.MicroUnits);
            }
        });
    }

    private void SendVoucher(IPayerChannelMessage sign, Action<VoucherSigned, bool> atPayee) => _payer.Send(sign, reply => Post(() =>
            {
                if (reply is VoucherSigned signed)
                {
                    var decision = Payee.Decide(new PayeeChannelCommands.AddToBalance(_channelId, _payerId, signed.Voucher));
                    _payee.Commit(decision.Event, () => atPayee(signed, decision.Reply is VoucherAccepted));
                }
            }));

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
        Post(() => _payer.Send(new MeteringCommands.EndStream(ChannelPair.Key, stream.Id, Amount.MicroUsdc(stream.CostMicro))));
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
