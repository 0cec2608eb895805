using System.Globalization;
using System.Net;

namespace Coreutil.Core.Linux;

/// <summary>The states that are in use here, with the numbers of the kernel's <c>tcp_states.h</c>.</summary>
public enum TcpSocketState
{
    Unknown = 0,
    Established = 1,
    CloseWait = 8,
    Listen = 10,
}

/// <param name="Address">The local address.</param>
/// <param name="Unread">The received bytes that the program has not read. The end of the other side counts as one.</param>
/// <param name="IsAccepted">False while the connection waits in the queue of its listener.</param>
public sealed record TcpSocket(IPAddress Address, TcpSocketState State, uint Unread, bool IsAccepted);

/// <summary>Reads the kernel's lists of TCP sockets (proc_net(5)).</summary>
public static class TcpTable
{
    private const int WordDigits = 8;

    /// <summary>Returns the sockets with this local port in the network namespace of a process.</summary>
    public static TcpSocket[] Read(int process, int port)
    {
        string text = SmallFile.TryReadText($"/proc/{process}/net/tcp") + SmallFile.TryReadText($"/proc/{process}/net/tcp6");
        string wanted = $"{port:X4}";
        var sockets = new List<TcpSocket>();
        foreach (string line in text.Split('\n').Where(line => line.Contains(wanted, StringComparison.Ordinal)))
        {
            string[] fields = line.Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries);
            if (fields is [_, var address, var own, _, _, var state, _, var unread, _, _, _, _, _, var inode, ..] && own == wanted)
            {
                sockets.Add(new(ParseAddress(address), (TcpSocketState)ParseHex(state), ParseHex(unread), IsAccepted: inode != "0"));
            }
        }

        return [.. sockets];
    }

    /// <summary>The kernel prints each word of an address in the byte order of the processor.</summary>
    private static IPAddress ParseAddress(string digits)
    {
        var address = new IPAddress([.. digits.Chunk(WordDigits).SelectMany(word => BitConverter.GetBytes(ParseHex(word)))]);
        return address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
    }

    private static uint ParseHex(ReadOnlySpan<char> digits) => uint.Parse(digits, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
}
