using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Journal;

namespace Coreutil.Tests.Supervisor.Journal;

public sealed class OutputPumpTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly OutputPump _pump = new();
    private readonly List<string> _lines = [];

    public void Dispose()
    {
        _pump.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void Pieces_are_joined_to_lines()
    {
        var pipe = Open("a");
        foreach (string piece in (string[])["on", "e\ntwo\n\nth", "ree\n"])
        {
            Print(pipe, piece);
            _pump.Drain(pipe, isAll: false);
        }

        Assert.Equal(["one", "two", "", "three"], _lines);
    }

    [Fact]
    public void An_unfinished_line_is_logged_after_the_last_process_has_closed_the_pipe()
    {
        var pipe = Open("a");
        Print(pipe, "last words");
        _pump.Drain(pipe, isAll: false);
        Assert.Empty(_lines);
        using (_pump.Freeze())
        {
            Assert.Equal("last words", Encoding.UTF8.GetString(_pump.HalfLine(pipe)));
        }

        // Outside the freeze the text is not available. Otherwise it could be logged twice.
        Assert.Empty(_pump.HalfLine(pipe));

        _pump.Drain(pipe, isAll: true);
        _pump.Drain(pipe, isAll: true);

        Assert.Equal(["last words"], _lines);
        using (_pump.Freeze())
        {
            Assert.Empty(_pump.HalfLine(pipe));
        }
    }

    // The previous supervisor has read the beginning of the line.
    [Fact]
    public void The_next_supervisor_continues_in_the_middle_of_a_line()
    {
        var pipe = _pump.Open(Path.Combine(_directory, "a"), _lines.AddRange, Encoding.UTF8.GetBytes("first "));
        Print(pipe, "second\n");
        _pump.Drain(pipe, isAll: false);

        Assert.Equal(["first second"], _lines);
    }

    [Fact]
    public void Text_printed_before_the_pipe_is_closed_is_read()
    {
        var pipe = Open("a");
        using (_pump.Freeze())
        {
            Print(pipe, "one\ntwo");
            _pump.Close(pipe);
        }

        Assert.Equal(["one", "two"], _lines);
    }

    [Fact]
    public void A_very_long_line_is_cut_into_pieces()
    {
        var pipe = Open("a");
        for (int i = 0; i < 10; i++)
        {
            Print(pipe, new string('x', 10_000));
            _pump.Drain(pipe, isAll: false);
        }

        _pump.Drain(pipe, isAll: true);

        Assert.Equal([48 * 1024, 48 * 1024, 100_000 - (96 * 1024)], _lines.Select(line => line.Length));
    }

    // The service also has the pipe open for reading, and may take back its output at any time.
    [Fact]
    public async Task A_service_that_reads_its_own_output_does_not_block_the_supervisor()
    {
        var pipe = Open("a");
        using var ending = new CancellationTokenSource();
        var service = Task.Run(() => ReadAway(pipe, ending.Token), CancellationToken.None);
        await Task.Run(() =>
        {
            for (int i = 0; i < 20_000; i++)
            {
                Print(pipe, "x\n");
                _pump.Drain(pipe, isAll: false);
            }
        }).Soon();
        await ending.CancelAsync();

        // The service ends after the next line that it reads. The pump may read this line first.
        while (!service.IsCompleted)
        {
            Print(pipe, "the end\n");
            await Task.Yield();
        }

        await service;
    }

    private static unsafe void ReadAway(OutputPipe pipe, CancellationToken cancel)
    {
        byte* into = stackalloc byte[8];
        while (!cancel.IsCancellationRequested)
        {
            LibC.Read(pipe.Writing, into, 8);
        }
    }

    private OutputPipe Open(string name) => _pump.Open(Path.Combine(_directory, name), _lines.AddRange, []);

    private static unsafe void Print(OutputPipe pipe, string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        fixed (byte* first = bytes)
        {
            Assert.Equal(bytes.Length, LibC.Write(pipe.Writing, first, (nuint)bytes.Length));
        }
    }
}
