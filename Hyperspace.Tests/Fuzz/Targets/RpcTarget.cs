using Google.Protobuf;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes the frames of <c>/hyperspace/rpc/1.0.0</c>. The first byte selects a request, parsed as the callee parses it, or a response, parsed as the caller
/// parses it.
/// </summary>
internal static class RpcTarget
{
    private static readonly RpcOptions Options = new();

    public static FuzzTarget Create() =>
        new("rpc", Run, Seeds)
        {
            // The caller treats a malformed response as a broken stream, because InvalidProtocolBufferException is an IOException.
            IsExpectedException = e => e is RpcException or InvalidProtocolBufferException,
            Dictionary =
            [
                [0x08, 0x01],
                [0x12],
                [0x1a],
                [0x20],
                [0x2a],
                [0x0a],
                [0x12, 0x02, 0x08, 0x01],
                [0x1a, 0x00],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        if ((reader.ReadByte() & 1) == 0)
        {
            var request = RpcFrames.ParseRequest(reader.Rest.ToArray(), Options);
            Invariant.Assert(request.Method.Length > 0 && request.Method.Length <= RpcLimits.MaxMethodLength, "A method name is empty or too long.");
            var deadline = RpcFrames.GetTimeout(request, Options);
            Invariant.Assert(deadline > TimeSpan.Zero && deadline <= Options.MaxDeadline, "A deadline is out of range.");
            Invariant.Assert(Request.Parser.ParseFrom(request.ToByteArray()).Equals(request), "A request changed in a serialization round trip.");
            return;
        }

        var response = Response.Parser.ParseFrom(reader.Rest);
        if (response.FrameCase == Response.FrameOneofCase.Error)
        {
            var error = RpcFrames.ToException(response.Error);
            Invariant.Assert(Enum.IsDefined(error.Status) && error.Message.Length <= 256, "An error has an unknown status, or its message is too long.");
        }

        Invariant.Assert(Response.Parser.ParseFrom(response.ToByteArray()).Equals(response), "A response changed in a serialization round trip.");
    }

    private static IEnumerable<byte[]> Seeds()
    {
        byte[] payload = [1, 2, 3];
        yield return
        [
            0,
            .. new Request
            {
                Version = 1,
                Method = "m",
                CallId = 7,
            }.ToByteArray(),
        ];
        yield return [1, .. new Response { Duplicate = new Duplicate() }.ToByteArray()];
        yield return
        [
            0,
            .. RpcFrames.EncodeRequest("tools.invoke", payload, TimeSpan.FromSeconds(5), "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01").AsSpan(1),
        ];
        yield return [1, .. RpcFrames.EncodePayload(payload).AsSpan(1)];
        yield return [1, .. RpcFrames.EncodeError(RpcStatus.PermissionDenied, "no").AsSpan(1)];
        yield return [1, .. RpcFrames.EncodeEnd().AsSpan(1)];
    }
}
