using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>Writes answers in the chosen form. Keys and values keep their bytes.</summary>
internal sealed class Printer(Stream output, string form)
{
    private const int BufferBytes = 64 << 10;

    public string Form { get; } = form is "simple" or "json" or "fields" or "table" or "protobuf"
        ? form
        : throw new Failure("unsupported output format", Failure.BadFeature);

    public bool IsSimple => Form == "simple";

    public void Print(Answer answer)
    {
        switch (Form)
        {
            case "simple":
                Say(answer.Lines);
                break;
            case "fields":
                Say(answer.Fields);
                break;
            case "json":
                output.Write(EtcdJson.Write(answer.WriteJson, endsLine: true));
                break;
            case "table" when answer.Table is { } table:
                Say(table.Draw());
                break;
            case "protobuf" when answer.Message is { } message:
                output.Write(message.ToByteArray());
                break;
            default:
                throw new Failure($"{Form} not supported as output format", Failure.BadFeature);
        }
    }

    /// <summary>Writes lines in any form.</summary>
    public void Say(params IEnumerable<string> lines)
    {
        var buffer = new BufferedStream(output, BufferBytes);
        foreach (string line in lines)
        {
            buffer.Write(RawText.Encode(line));
            buffer.WriteByte((byte)'\n');
        }

        buffer.Flush();
    }
}
