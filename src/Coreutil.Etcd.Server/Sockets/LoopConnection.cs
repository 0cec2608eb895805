using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>
/// A client's socket as the two pipes that Kestrel needs. The thread that flushes the output also sends it, a loop at the end of its turn. Only the loop's
/// thread fills the input and closes the socket, so the connection needs no lock.
/// </summary>
internal sealed class LoopConnection : DefaultConnectionContext, IConnectionSocketFeature, IDuplexPipe
{
    /// <summary>The connection pauses while Kestrel has not seen this much input.</summary>
    private const int InputBytes = 16 << 10;

    /// <summary>A flush waits while this much output is not yet in the kernel.</summary>
    private const int OutputBytes = 64 << 10;

    /// <summary>A pipe's blocks have twice this size. One read thus gives a connection a small share of the loop.</summary>
    private const int SmallestRead = 2 << 10;

    private const int MostDropped = 1 << 20;

    private static readonly PipeOptions _inputOptions = Bounded(InputBytes, PipeScheduler.Inline);
    private static readonly PipeOptions _outputOptions = Bounded(OutputBytes, SocketLoop.Sends);
    private readonly Pipe _input = new(_inputOptions);
    private readonly Pipe _output = new(_outputOptions);
    private readonly CancellationTokenSource _closed = new();
    private readonly SocketLoop _loop;
    private readonly ClientEnd _end;
    private readonly Action _onClosed;
    private readonly Task _sending;
    private long _number;
    private bool _isPaused;
    private bool _isClosed;

    /// <summary>The client has closed its side, and the kernel still has input. The socket is not watched during this pause.</summary>
    private bool _isEndAhead;

    /// <param name="socket">It must not block.</param>
    /// <param name="onClosed">Called once, when the descriptor is free again.</param>
    public LoopConnection(Socket socket, SocketLoop loop, ClientEnd end, Action onClosed)
    {
        (Socket, _loop, _end, _onClosed) = (socket, loop, end, onClosed);
        (Transport, ConnectionClosed) = (this, _closed.Token);
        Features.Set<IConnectionSocketFeature>(this);
        _sending = KeepSendingAsync();
        loop.Post(_ => Watch(), null);
    }

    public Socket Socket { get; }

    public PipeReader Input => _input.Reader;

    public PipeWriter Output => _output.Writer;

    /// <summary>Reads once from the socket. Kestrel runs the complete requests before this method returns.</summary>
    public void OnReady()
    {
        if (_isPaused)
        {
            OnEndInPause();
            return;
        }

        int count = Socket.Receive(_input.Writer.GetSpan(SmallestRead), SocketFlags.None, out var error);
        if (count > 0)
        {
            _input.Writer.Advance(count);
            _ = PassOnAsync();
        }
        else if (error != SocketError.WouldBlock)
        {
            EndInput(error == SocketError.Success ? null : new ConnectionResetException($"the connection failed: {error}"));
        }
    }

    /// <param name="abortReason">Kestrel gives null for an orderly end.</param>
    public override void Abort(ConnectionAbortedException? abortReason) => _loop.Post(_ => Close(abortReason), null);

    /// <summary>Returns when the kernel has the whole output, or the connection has failed.</summary>
    public override async ValueTask DisposeAsync()
    {
        await Input.CompleteAsync();
        await Output.CompleteAsync();
        await _sending;
        await base.DisposeAsync();
    }

    private static PipeOptions Bounded(int bytes, PipeScheduler reader) => new(
        readerScheduler: reader, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: bytes, resumeWriterThreshold: bytes / 2, useSynchronizationContext: false);

    private void Watch()
    {
        try
        {
            _number = _loop.Watch(this);
        }
        catch (IOException failure)
        {
            Close(failure);
        }
    }

    private void OnEndInPause()
    {
        if (Socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error) is not 0)
        {
            EndInput(new ConnectionResetException("the client left before its input was read"));
            return;
        }

        // The kernel would report the end in every turn.
        _loop.Forget(_number);
        _isEndAhead = true;
        _end.OnInputEnded();
    }

    private async Task PassOnAsync()
    {
        var flush = _input.Writer.FlushAsync();
        SetPaused(!flush.IsCompleted);

        // The pipe resumes this method on the thread of its reader.
        bool isEnded = (await flush).IsCompleted;
        if (isEnded || _isPaused)
        {
            _loop.Post(_ => SetPaused(isEnded), null);
        }
    }

    private void SetPaused(bool isPaused)
    {
        if (isPaused == _isPaused || _isClosed)
        {
            return;
        }

        _isPaused = isPaused;
        if (_isEndAhead)
        {
            _isEndAhead = false;
            Watch();
        }
        else
        {
            _loop.SetPaused(_number, isPaused);
        }
    }

    /// <summary>After a failure Kestrel aborts the open request. After an orderly end it still answers all complete requests.</summary>
    private void EndInput(Exception? failure)
    {
        _loop.Forget(_number);
        _input.Writer.Complete(failure);
        if (failure is null && !_isClosed)
        {
            _end.OnInputEnded();
            return;
        }

        _closed.Cancel();
        _end.OnFailed();
    }

    private async Task KeepSendingAsync()
    {
        try
        {
            for (bool isComplete = false; !isComplete;)
            {
                var read = await _output.Reader.ReadAsync();
                if (!read.Buffer.IsEmpty)
                {
                    await SendAsync(read.Buffer).ConfigureAwait(false);
                }

                isComplete = read.IsCompleted || read.IsCanceled;
                _output.Reader.AdvanceTo(read.Buffer.End);
            }

            Abort(null);
        }
        catch (Exception failure) when (failure is SocketException or ObjectDisposedException)
        {
            Abort(new ConnectionAbortedException("the answer could not be sent", failure));
        }

        await _output.Reader.CompleteAsync();
    }

    /// <summary>Sends all blocks with one system call. It waits only if the kernel's buffer is full.</summary>
    private ValueTask<int> SendAsync(ReadOnlySequence<byte> bytes)
    {
        if (bytes.IsSingleSegment)
        {
            return Socket.SendAsync(bytes.First);
        }

        List<ArraySegment<byte>> blocks = [];
        foreach (var block in bytes)
        {
            blocks.Add(MemoryMarshal.TryGetArray(block, out var array) ? array : block.ToArray());
        }

        return new(Socket.SendAsync(blocks));
    }

    /// <summary>A failure resets the connection, so that the kernel drops the output that the client has not read.</summary>
    private void Close(Exception? failure)
    {
        if (_isClosed)
        {
            return;
        }

        _isClosed = true;
        _loop.Forget(_number);
        if (failure is null)
        {
            ShutDown();
            Socket.Dispose();
        }
        else
        {
            Socket.Close(timeout: 0);
        }

        _onClosed();
        _output.Reader.CancelPendingRead();
        EndInput(failure);
    }

    /// <summary>Drops the input that has arrived by now. The kernel would otherwise reset the connection, and the client would lose the end of its answer.</summary>
    private void ShutDown()
    {
        Span<byte> dropped = stackalloc byte[InputBytes];
        for (int left = MostDropped; left > 0 && Socket.Receive(dropped, SocketFlags.None, out _) == dropped.Length;)
        {
            left -= dropped.Length;
        }

        try
        {
            Socket.Shutdown(SocketShutdown.Both);
        }
        catch (SocketException)
        {
            // The client is already gone.
        }
    }
}
