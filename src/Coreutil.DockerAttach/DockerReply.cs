using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace Coreutil.DockerAttach;

/// <summary>
/// Docker's answer to a POST. HttpClient would double this program's memory. In HTTP/1.0 a body simply ends with its connection.
/// </summary>
internal sealed class DockerReply(Stream body, bool isSuccess) : IDisposable
{
    public Stream Body => body;

    public bool IsSuccess => isSuccess;

    /// <summary>Returns when the headers have come, or null if Docker does not answer.</summary>
    public static DockerReply? TryPost(string socketPath, string target)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(new UnixDomainSocketEndPoint(socketPath));
            socket.Send(Encoding.UTF8.GetBytes($"POST {target} HTTP/1.0\r\nHost: docker\r\nContent-Length: 0\r\n\r\n"));
            var stream = new BufferedStream(new NetworkStream(socket, ownsSocket: true));
            return new(stream, isSuccess: ReadHead(stream).Split(' ') is [_, ['2', _, _], ..]);
        }
        catch (Exception failure) when (failure is SocketException or IOException)
        {
            socket.Dispose();
            return null;
        }
    }

    /// <summary>Waits for the whole body, and returns one of its members. Null if the body lacks it, or breaks off.</summary>
    public string? ReadMember(string name)
    {
        try
        {
            using var json = JsonDocument.Parse(body);
            return json.RootElement.TryGetProperty(name, out var member) ? member.ToString() : null;
        }
        catch (Exception failure) when (failure is JsonException or IOException)
        {
            return null;
        }
    }

    public void Dispose() => body.Dispose();

    private static string ReadHead(Stream stream)
    {
        var head = new StringBuilder();
        while (head is not [.., '\r', '\n', '\r', '\n'])
        {
            int next = stream.ReadByte();
            head.Append(next >= 0 ? (char)next : throw new EndOfStreamException());
        }

        return head.ToString();
    }
}
