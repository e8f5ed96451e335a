using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Tests.Libp2p.Rpc;

public class ProtobufSlicesTests
{
    [Fact]
    public void Mutated_frames_are_parsed_or_rejected_exactly_as_by_protobuf()
    {
        var random = new Random(1);
        Response[] parts = [new() { End = new() }, new() { Payload = ByteString.Empty }, new() { Payload = ByteString.CopyFromUtf8(new string('h', 130)) }];
        for (var i = 0; i < 2000; i++)
        {
            byte[] buffer = [0xff, .. random.GetItems(parts, 3).SelectMany(part => part.ToByteArray()), 0xff];
            buffer[random.Next(8)] = (byte)random.Next(256);
            var frame = buffer.AsMemory(1, buffer.Length - 2 - random.Next(2));
            Assert.Equal(
                ParseOrNull(() => Response.Parser.ParseFrom(frame.Span)),
                ParseOrNull(() => ProtobufSlices.Parse<Response>(frame, Response.PayloadFieldNumber, (r, slice) => r.Payload = ByteString.CopyFrom(slice.Span)))
            );
        }
    }

    private static Response? ParseOrNull(Func<Response> parse)
    {
        try
        {
            return parse();
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
