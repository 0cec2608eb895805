using System.IO.Pipelines;
using Coreutil.Core.Net;

namespace Coreutil.Tests.Core.Net;

public sealed class FlushedCopyTests
{
    [Fact]
    public async Task A_piece_passes_a_buffer_while_the_source_is_still_open()
    {
        var cancel = TestContext.Current.CancellationToken;
        var (source, target) = (new Pipe(), new Pipe());
        await using var buffered = new BufferedStream(target.Writer.AsStream());
        var copying = FlushedCopy.RunAsync(source.Reader.AsStream(), buffered, cancel);

        await source.Writer.WriteAsync("event"u8.ToArray(), cancel);

        var passed = await target.Reader.ReadAsync(cancel).AsTask().Soon();
        Assert.Equal("event"u8.ToArray(), passed.Buffer.First.ToArray());
        await source.Writer.CompleteAsync();
        await copying.Soon();
    }
}
