using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Identity;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// Tests that viem and this implementation produce identical signatures and verify each other's, and that docs/reference/protocol.md is sufficient to verify an
/// envelope.
/// </summary>
[Nightly]
public sealed class ViemTests(ViemPartner viem) : IClassFixture<ViemPartner>
{
    [ThoroughTheory]
    [InlineData(1UL, 808080UL)]
    [InlineData(3_000UL, 1UL)]
    [InlineData(9_007_199_254_740_991UL, 137UL)]
    [Partner("viem")]
    public async Task Voucher_id_digest_and_signature_match_viem(ulong cumulative, ulong chainId)
    {
        var terms = new ChannelTerms
        {
            Payer = ByteString.CopyFrom(GoldenKeys.Wallet.Address.Span),
            Payee = Bytes(0x11, 20),
            Token = Bytes(0x22, 20),
            Salt = Bytes(0x33, 32),
            AuthorizedSigner = Bytes(0, 20),
            Escrow = Bytes(0x44, 20),
            ChainId = chainId,
        };
        var voucher = new VoucherSigner(GoldenKeys.Wallet).Sign(terms, cumulative);
        var answer = await viem.AskAsync(
            new
            {
                operation = "voucher",
                privateKey = Hex.Encode(GoldenKeys.Wallet.ExportPrivateKey()),
                terms = new
                {
                    payer = HexOf(terms.Payer),
                    payee = HexOf(terms.Payee),
                    token = HexOf(terms.Token),
                    salt = HexOf(terms.Salt),
                    authorizedSigner = HexOf(terms.AuthorizedSigner),
                    escrow = HexOf(terms.Escrow),
                    chainId,
                },
                cumulative = cumulative.ToString(System.Globalization.CultureInfo.InvariantCulture),
                signature = HexOf(voucher.Signature),
            }
        );
        var address = Hex.Encode(GoldenKeys.Wallet.Address.Span);
        Assert.Equal(address, answer.GetProperty("address").GetString());
        Assert.Equal(address, answer.GetProperty("recovered").GetString());
        Assert.Equal(ChannelIds.ToId(ChannelIds.Compute(terms)).Value, answer.GetProperty("channelId").GetString());
        Assert.Equal(Hex.Encode(VoucherDomain.FromTerms(terms).ComputeDigest(voucher.ChannelId.Span, cumulative)), answer.GetProperty("digest").GetString());
        Assert.Equal(HexOf(voucher.Signature), answer.GetProperty("signature").GetString());

        var theirs = voucher.Clone();
        theirs.Signature = ByteString.CopyFrom(Convert.FromHexString(answer.GetProperty("signature").GetString()![2..]));
        Assert.True(VoucherVerifier.IsSigned(terms, theirs));
    }

    [ThoroughFact]
    public async Task Identity_binding_can_be_verified_from_the_protocol_documentation_alone()
    {
        var binding = IdentityBinding.Parser.ParseFrom(Convert.FromHexString(GoldenKeys.Binding));
        var answer = await viem.AskAsync(
            new
            {
                operation = "binding",
                peerId = PeerId.FromPublicKey(PublicKey.FromProtobuf(binding.PeerPublicKey.Span)).ToString(),
                publicKey = HexOf(binding.PeerPublicKey),
                wallet = HexOf(binding.WalletAddress),
                issuedMs = binding.IssuedMs,
                peerSignature = HexOf(binding.PeerSignature),
                walletSignature = HexOf(binding.WalletSignature),
            }
        );
        Assert.True(answer.GetProperty("peerSigned").GetBoolean());
        Assert.Equal(HexOf(binding.WalletAddress), answer.GetProperty("recovered").GetString());
    }

    [ThoroughFact]
    public async Task Envelope_can_be_verified_from_the_protocol_documentation_alone()
    {
        var envelope = Envelope.Parser.ParseFrom(Convert.FromHexString(GoldenKeys.Envelope));
        var answer = await viem.AskAsync(
            new
            {
                operation = "envelope",
                version = envelope.Version,
                type = envelope.Type,
                payload = HexOf(envelope.Payload),
                author = HexOf(envelope.Author),
                wallMs = envelope.WallMs,
                counter = envelope.Counter,
                expiresMs = envelope.ExpiresMs,
                signature = HexOf(envelope.Signature),
            }
        );
        Assert.True(answer.GetProperty("signed").GetBoolean());
        Assert.Equal(GoldenKeys.EnvelopeId, answer.GetProperty("id").GetString());
    }

    private static ByteString Bytes(byte value, int count) => ByteString.CopyFrom(Enumerable.Repeat(value, count).ToArray());

    private static string HexOf(ByteString bytes) => Hex.Encode(bytes.Span);
}
