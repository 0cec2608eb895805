using System.Net.Sockets;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;

namespace Coreutil.Tests.Supervisor;

/// <summary><c>unitctl poweroff</c> and fleetd ask a unitd that may end at any moment, and expect one kind of error for that.</summary>
public sealed class EndingUnitdTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task An_end_before_the_request_is_sent_is_an_error_of_unitd()
    {
        string path = Path.Combine(_directory, "unitd.sock");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(path));
        listener.Listen();

        // The request exceeds the socket's buffer, so the client still writes when the connection ends.
        var request = new UnitdRequest { Verb = "load", Text = new string('x', 8 << 20) };
        var call = new UnitdClient(path).CallAsync(request, CancellationToken.None);
        (await listener.AcceptAsync().Soon()).Dispose();

        var error = await Assert.ThrowsAsync<UnitdException>(() => call.Soon());
        Assert.StartsWith($"the connection to unitd on {path} failed", error.Message, StringComparison.Ordinal);
    }
}
