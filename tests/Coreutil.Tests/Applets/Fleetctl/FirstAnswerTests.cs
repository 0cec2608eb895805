using System.Text;
using Coreutil.Core.Files;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1), "SSH": a login shell may print anything before the tunnel begins.
public sealed class FirstAnswerTests
{
    private const string Answer = "HTTP/1.1 200 OK\r\n\r\nHTTP/1.1 in a body";

    [Theory]
    [InlineData("")]
    [InlineData("Welcome!\n")]
    [InlineData("no line end, and HTTP/")]
    public async Task The_answer_is_whole_however_the_pipe_divides_it(string greeting)
    {
        foreach (int size in (int[])[1, 2, 5, 7, 4096])
        {
            Assert.Equal(Answer, await ReadAsync(greeting + Answer, size, skipsGreeting: true));
            Assert.Equal(Answer, await ReadAsync(new string('x', 10_000) + greeting + Answer, size, skipsGreeting: true));
        }
    }

    [Fact]
    public async Task A_greeting_alone_is_no_answer() => Assert.Equal("", await ReadAsync("Welcome!\n", 4096, skipsGreeting: true));

    [Fact]
    public async Task A_forwarded_stream_keeps_each_byte() =>
        Assert.Equal("\x16 TLS", await ReadAsync("\x16 TLS", 2, skipsGreeting: false));

    private static async Task<string> ReadAsync(string text, int size, bool skipsGreeting)
    {
        await using var pipe = new Pieces(Encoding.ASCII.GetBytes(text), size);
        var first = await FirstAnswer.ReadAsync(pipe, skipsGreeting, TestContext.Current.CancellationToken);
        return Encoding.ASCII.GetString([.. first.Span, .. pipe.Rest.Span]);
    }

    private sealed class Pieces(byte[] bytes, int size) : ForwardStream
    {
        public ReadOnlyMemory<byte> Rest { get; private set; } = bytes;

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            int count = Math.Min(Math.Min(size, buffer.Length), Rest.Length);
            Rest[..count].CopyTo(buffer);
            Rest = Rest[count..];
            return ValueTask.FromResult(count);
        }
    }
}
