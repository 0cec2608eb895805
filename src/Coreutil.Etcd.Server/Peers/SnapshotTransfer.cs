using System.Buffers;
using System.Net;
using Coreutil.Core.Tasks;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The request that brings a snapshot to another member. It contains the message as a frame, and then the file.</summary>
internal sealed partial class SnapshotTransfer(PeerContext context, Func<LogPosition, string> pathOf)
{
    /// <summary>The longest time without progress. On a broken connection the kernel alone would try for a quarter of an hour.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    /// <summary>Returns whether the member has taken the snapshot, and logs why not.</summary>
    public async Task<bool> SendAsync(Peer peer, Message.InstallSnapshot message, CancellationToken cancel)
    {
        try
        {
            await PostAsync(peer, message, cancel);
            return true;
        }
        catch (Exception failure) when (PeerHttp.IsFailure(failure) || failure is UnauthorizedAccessException)
        {
            LogNotSent(context.Log, message.Snapshot.Index, peer.Id, failure.GetBaseException().Message);
            return false;
        }
    }

    private async Task PostAsync(Peer peer, Message.InstallSnapshot message, CancellationToken cancel)
    {
        long started = context.Time.GetTimestamp();
        using var limit = new Deadline(_patience, TimeProvider.System, cancel);
        string url = peer.Url ?? throw new IOException("it has no peer URL");
        string path = pathOf(message.Snapshot.Position);
        await using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete);
        using var request = PeerHeaders.Request(HttpMethod.Post, url + PeerHeaders.SnapshotPath, context.Cluster, context.Self, peer.Id);
        request.Headers.Add(PeerHeaders.Terms, $"{message.Terms}");

        // The member sees the length first, and can refuse before any content is sent.
        request.Headers.ExpectContinue = true;
        request.Content = new SnapshotContent(message, file, () => limit.Restart());
        using var reply = await context.Http.SendAsync(request, limit.Token);
        if (reply.StatusCode != HttpStatusCode.NoContent)
        {
            throw new IOException((await reply.Content.ReadAsStringAsync(limit.Token)).Trim());
        }

        peer.Statistics.SentBytes.Add(file.Length);
        LogSent(context.Log, message.Snapshot.Index, file.Length, peer.Id, (long)context.Time.GetElapsedTime(started).TotalMilliseconds);
    }

    private sealed class SnapshotContent(Message.InstallSnapshot message, FileStream file, Action onProgress) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            var frame = new ArrayBufferWriter<byte>();
            MessageCodec.Write(frame, message);
            await stream.WriteAsync(frame.WrittenMemory, cancellationToken);

            // HttpClient sends the content again if a pooled connection has closed meanwhile.
            file.Position = 0;
            byte[] buffer = new byte[64 << 10];
            int count;
            while ((count = await file.ReadAsync(buffer, cancellationToken)) > 0)
            {
                await stream.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                onProgress();
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = MessageCodec.LengthSize + MessageCodec.SizeOf(message) + file.Length;
            return true;
        }
    }

    [LoggerMessage(
        EventId = 94, Level = LogLevel.Information,
        Message = "rafthttp: sent the snapshot at index {Index}, {Bytes} bytes, to {Id} in {Took} ms")]
    private static partial void LogSent(ILogger logger, ulong index, long bytes, NodeId id, long took);

    [LoggerMessage(
        EventId = 95, Level = LogLevel.Warning, Message = "rafthttp: could not send the snapshot at index {Index} to {Id}: {Cause}")]
    private static partial void LogNotSent(ILogger logger, ulong index, NodeId id, string cause);
}
