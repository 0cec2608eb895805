using System.Globalization;

namespace Coreutil.Core.Terminals;

/// <summary>Shows the oldest running step and its duration in the last line of a terminal. A step that ends within half a second is never shown.</summary>
public sealed class ProgressLine(TextWriter screen, int columns, TimeProvider time)
{
    private static readonly TimeSpan _delay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(250);
    private readonly Lock _lock = new();
    private readonly List<Step> _steps = [];
    private bool _isShown;
    private bool _isInsideLine;

    /// <summary>Changes the text of each step before it is shown.</summary>
    public Func<string, string> Reword { get; set; } = text => text;

    /// <summary>Shows a step until the result is disposed. A timer calls <paramref name="describe"/> for the present text.</summary>
    public IDisposable Begin(Func<string> describe)
    {
        lock (_lock)
        {
            var step = new Step(this, describe, time.GetTimestamp(), time.CreateTimer(_ => Draw(), null, _delay, _period));
            _steps.Add(step);
            return step;
        }
    }

    /// <summary>Returns a writer that erases the progress before each text. All other output for the terminal must use such a writer.</summary>
    public TextWriter Guard(TextWriter writer) => RelayWriter.To(text =>
    {
        lock (_lock)
        {
            Erase();
            writer.Write(text);
            _isInsideLine = text.Length == 0 ? _isInsideLine : text[^1] != '\n';
        }
    });

    private void Draw()
    {
        lock (_lock)
        {
            // An unfinished line may be a question to the user.
            if (_steps is [var step, ..] && !_isInsideLine)
            {
                string others = _steps.Count > 1 ? $", and {_steps.Count - 1} more" : "";
                string text = string.Create(CultureInfo.InvariantCulture, $"[{(int)time.GetElapsedTime(step.Start).TotalSeconds}s] {step.Describe()}{others}");
                Replace(TextWidth.Shorten(Reword(text), columns - 1));
            }
        }
    }

    private void Erase()
    {
        if (_isShown)
        {
            Replace("");
        }
    }

    private void Replace(string text)
    {
        try
        {
            screen.Write($"\r{text}\e[K");
            _isShown = text.Length > 0;
        }
        catch (IOException)
        {
            // The terminal was closed. An exception in the timer would end the process in the middle of its work.
            _isShown = false;
        }
    }

    private sealed record Step(ProgressLine Line, Func<string> Describe, long Start, ITimer Timer) : IDisposable
    {
        public void Dispose()
        {
            Timer.Dispose();
            lock (Line._lock)
            {
                Line._steps.Remove(this);
                Line.Erase();
            }
        }
    }
}
