using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Sockets;

/// <summary>A client that gives up may repeat its write at another member. One that only closes its sending side still waits.</summary>
public sealed class ClientEndTests
{
    private readonly SteppedTime _time = new();
    private readonly DefaultHttpContext _context = new();
    private readonly ClientEnd _end;

    public ClientEndTests()
    {
        _end = new(_time);
        _context.Features.Set(_end);
        _time.Advance(TimeSpan.FromHours(1));
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(1000, true)]
    public void Only_a_late_end_gives_up_a_write(int milliseconds, bool isGivenUp)
    {
        var write = ClientEnd.BeginWrite(_context);
        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));

        _end.OnInputEnded();

        Assert.Equal(isGivenUp, write.IsCancellationRequested);
        Assert.True(ClientEnd.InputEndedOf(_context).IsCancellationRequested);
        Assert.False(ClientEnd.BeginWrite(_context).IsCancellationRequested);
    }

    [Fact]
    public void A_failed_connection_gives_up_its_write_at_once()
    {
        var write = ClientEnd.BeginWrite(_context);

        _end.OnFailed();

        Assert.True(write.IsCancellationRequested);
    }
}
