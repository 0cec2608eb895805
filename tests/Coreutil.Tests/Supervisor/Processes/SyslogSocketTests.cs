using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor.Processes;

/// <summary>Every user of the host may write to /dev/log.</summary>
public sealed class SyslogSocketTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly SemaphoreSlim _room = new(0);
    private readonly List<string> _heard = [];

    private string Address => Path.Combine(_directory, "log");

    public void Dispose()
    {
        Directory.Delete(_directory, recursive: true);
        _room.Dispose();
    }

    [Fact]
    public async Task Messages_wait_while_the_supervisor_is_busy_and_leave_no_descriptor()
    {
        using var pipe = new Pipe();
        using (SyslogSocket.TryOpen(Address, _room.Wait, message => _heard.Add(message.Text)))
        {
            Send("<13>a: first", pipe.Held);
            Send("<13>a: second", pipe.Held);
            Assert.Equal(0, LibC.Close(pipe.Held));
            Assert.Empty(_heard);

            _room.Release();
            await Eventually.IsTrueAsync(() => _heard.Count == 1, "the first message is not received");
            _room.Release();
            await Eventually.IsTrueAsync(() => _heard.Count == 2 && pipe.IsClosed, "the second message is not received, or a descriptor stays open");
            _room.Release(100);
        }

        Assert.Equal(["first", "second"], _heard);
    }

    // syslog-ng uses such a socket (unix-stream()).
    [Fact]
    public void The_socket_of_a_running_syslog_program_is_not_replaced()
    {
        using var other = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        other.Bind(new UnixDomainSocketEndPoint(Address));
        other.Listen();

        Assert.Null(SyslogSocket.TryOpen(Address, _room.Wait, message => _heard.Add(message.Text)));
        Assert.True(File.Exists(Address));
    }

    private void Send(string text, int descriptor)
    {
        using var sender = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        sender.Connect(new UnixDomainSocketEndPoint(Address));
        Assert.Equal(text.Length, LocalSockets.Send((int)sender.Handle, Encoding.UTF8.GetBytes(text), [descriptor]));
    }
}
