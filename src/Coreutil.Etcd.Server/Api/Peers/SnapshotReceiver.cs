using System.Buffers.Binary;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Api.Peers;

/// <summary>Saves and verifies the snapshot in a leader's request, and passes it to the consensus loop.</summary>
internal sealed partial class SnapshotReceiver(LocalMember member, string directory, ILogger log, CancellationToken stopping)
{
    private const int LargestFrame = 1 << 20;

    /// <exception cref="MalformedMessageException">The request has no complete snapshot from this peer.</exception>
    public async Task HandleAsync(HttpContext context, Peer peer)
    {
        string staged = Path.Combine(directory, $"received-{Guid.NewGuid():N}{SnapshotFile.Extension}.tmp");
        try
        {
            var message = await SaveAsync(context.Request, peer, staged, context.RequestAborted);
            await InstallAsync(message, peer, staged);
            context.Response.StatusCode = StatusCodes.Status204NoContent;
        }
        catch (Exception failure) when (IsOfDisk(failure) && !context.RequestAborted.IsCancellationRequested)
        {
            string reason = $"it cannot save the leader's snapshot of {context.Request.ContentLength} bytes: {failure.Message}";
            member.SnapshotFailure = reason;
            LogNotTaken(log, peer.Id, failure.Message);
            await Reply.RefuseAsync(context, StatusCodes.Status507InsufficientStorage, reason);
        }
        finally
        {
            File.Delete(staged);
        }
    }

    private static bool IsOfDisk(Exception failure) =>
        failure is (IOException and not (MalformedMessageException or BadHttpRequestException)) or UnauthorizedAccessException;

    /// <summary>Reserves the room before it reads, because the leader sends the content only when the first read asks for it.</summary>
    private async Task<Message.InstallSnapshot> SaveAsync(HttpRequest request, Peer peer, string staged, CancellationToken cancel)
    {
        long length = request.ContentLength ?? 0;
        await using var file = new FileStream(
            staged, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, PreallocationSize = length });
        var message = await ReadMessageAsync(request.Body, cancel);
        if (message.From != peer.Id || message.To.Value != member.Self.Id)
        {
            throw new MalformedMessageException($"a snapshot from {message.From} to {message.To}");
        }

        await request.Body.CopyToAsync(file, cancel);
        file.Flush(flushToDisk: true);
        return message with { Terms = TermHistory.Parse(request.Headers[PeerHeaders.Terms].ToString()) };
    }

    /// <summary>Goes on if the leader stops waiting, because a slow member would otherwise drop each snapshot after the transfer.</summary>
    private async Task InstallAsync(Message.InstallSnapshot message, Peer peer, string staged)
    {
        // Verify the whole snapshot before it replaces any data of this member.
        long bytes = new FileInfo(staged).Length;
        bool hasRoom = member.Loop.HasRoomForSnapshot(bytes);
        var content = hasRoom ? member.Loop.ReadSnapshot(staged) : null;
        var position = hasRoom ? content?.Position : SnapshotFile.PositionOf(staged);
        if (position != message.Snapshot.Position)
        {
            throw new MalformedMessageException($"the snapshot at index {message.Snapshot.Index} is incomplete");
        }

        peer.Statistics.ReceivedBytes.Add(bytes);
        LogReceived(log, message.Snapshot.Index, bytes, peer.Id);
        await member.Loop.InstallSnapshotAsync(message, staged, content, stopping);
    }

    private static async Task<Message.InstallSnapshot> ReadMessageAsync(Stream body, CancellationToken cancel)
    {
        int length = BinaryPrimitives.ReadInt32LittleEndian(await ReadExactlyAsync(body, MessageCodec.LengthSize, cancel));
        if (length is <= 0 or > LargestFrame)
        {
            throw new MalformedMessageException($"a frame of {length} bytes before a snapshot");
        }

        return MessageCodec.Read(await ReadExactlyAsync(body, length, cancel)) as Message.InstallSnapshot
            ?? throw new MalformedMessageException("the frame before the snapshot contains another message");
    }

    private static async Task<byte[]> ReadExactlyAsync(Stream body, int length, CancellationToken cancel)
    {
        try
        {
            byte[] buffer = new byte[length];
            await body.ReadExactlyAsync(buffer, cancel);
            return buffer;
        }
        catch (EndOfStreamException cut)
        {
            throw new MalformedMessageException($"the message before a snapshot is cut: {cut.Message}");
        }
    }

    [LoggerMessage(
        EventId = 98, Level = LogLevel.Information,
        Message = "rafthttp: received the snapshot at index {Index}, {Bytes} bytes, from {From}")]
    private static partial void LogReceived(ILogger logger, ulong index, long bytes, NodeId from);

    [LoggerMessage(EventId = 99, Level = LogLevel.Error, Message = "rafthttp: cannot save the snapshot from {From}: {Cause}")]
    private static partial void LogNotTaken(ILogger logger, NodeId from, string cause);
}
