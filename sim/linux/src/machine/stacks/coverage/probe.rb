# Tells hogwash which of the wanted lines run. Only the methods and blocks that have one are traced.
module HogwashProbe
  WRITE = 1
  DESCRIPTOR = 0x7fff57ac
  MODULUS = 4_294_967_291
  TOP_LEVEL = 0
  # Such a line is no part of the statement above it.
  KEYWORD = /\A\s*(end|else|when|in|rescue|ensure|begin|def|class|module)\b/n
  # A longer string has its own memory, which the collector doesn't move.
  FLAGS_MIN = 1024
  @wanted = File.binread("#{__dir__}/wanted").lines.map { |line| line.chomp.split("\t") }.group_by { |one| File.basename(one[3]) }
  @traces = []

  def self.tell(text)
    verbose, $VERBOSE = $VERBOSE, nil
    syscall(WRITE, DESCRIPTOR, text, text.bytesize)
  ensure
    $VERBOSE = verbose
  end

  # `evaluated` is the string of an `eval`. Its lines are the file's only if it is that file, from line 1.
  def self.compiled(code, evaluated)
    path = code.absolute_path || code.path
    named = @wanted[File.basename(path).b]
    return unless named && File.file?(path)

    content = File.binread(path)
    return if evaluated && (evaluated.b != content || code.first_lineno != 1)

    checksum = (content.unpack1("H*").hex % MODULUS).to_s
    common = ->(one) { one[3].split("/").reverse.zip(path.b.split("/").reverse).take_while { |own, other| own == other }.size }
    source, _, lines = named.select { |one| one[1] == checksum }.max_by(&common)
    tell(Marker.new(source, lines.split.map(&:to_i), content.lines, @traces).outline(code)) if source
  end

  # Traces the statements of one file.
  Marker = Struct.new(:source, :wanted, :text, :traces) do
    def outline(code)
      top = code.path == $PROGRAM_NAME ? function(code, TOP_LEVEL, text.size, "", lines_of(code)) : ""
      "loaded\t#{source}\n#{top}#{within(code, [])}"
    end

    def has?(first, last)
      (wanted.bsearch { |line| line >= first } || (last + 1)) <= last
    end

    def children(code)
      code.to_enum(:each_child).to_a
    end

    # The lines at which statements begin. A block belongs to its method; outside of one, it is a function, as a route is.
    def lines_of(code, is_method = false)
      parts = children(code).select { |child| part?(child, is_method) }
      own = code.trace_points.select { |_, event| event == :line }.map(&:first)
      (own + parts.flat_map { |child| lines_of(child, is_method) }).uniq.sort
    end

    def part?(code, is_in_method)
      code.label.start_with?("rescue in", "ensure in") || (is_in_method && code.label.start_with?("block "))
    end

    def within(code, names, is_in_method = false)
      children(code).map do |child|
        next within(child, names, is_in_method) if part?(child, is_in_method)

        details, type = child.to_a.values_at(4, 9)
        first, _, last = details[:code_location]
        next "" unless has?(first, last)
        next within(child, names + child.label.scan(/:(\w+)>/).flatten) unless %i[method block].include?(type)

        is_method = type == :method
        name = is_method ? [*names.last, child.label].join(".") : route(first)
        function(child, first, last, name, lines_of(child, is_method)) + within(child, names, is_method)
      end.join
    end

    # The call that takes a block, such as `post /orders`.
    def route(line)
      text[line - 1].match(%r{\A\s*([\w.]+)(?:[ (]+["'](/[\w/:.*-]*))?}n)&.captures.to_a.compact.join(" ")
    end

    def function(code, first, last, name, lines)
      # A method without `end` has no event for its line.
      events = lines.empty? ? %i[call b_call] : %i[line]
      lines = [first] if lines.empty?
      lines = lines.grep(1..last).reject { |line| first == TOP_LEVEL && KEYWORD.match?(text[line - 1]) }
      statements = lines.zip(lines.drop(1)).map do |line, following|
        [line, (line...(following || (last + 1)) - 1).find { |above| KEYWORD.match?(text[above]) } || ((following || (last + 1)) - 1)]
      end
      statements.select! { |line, ending| line == lines.first || has?(line, ending) }
      trace(code, first, statements.map(&:first), events) unless statements.empty?
      "function\t#{first}\t#{last}\t#{name}\n#{statements.map { |line, ending| "statement\t#{line}\t#{ending}\n" }.join}"
    end

    # Each line has a byte that is set once it has run. hogwash clears it.
    def trace(code, first, lines, events)
      flags = "\1".b * (FLAGS_MIN + lines.size)
      lines.each_index { |index| flags.setbyte(index, 0) }
      address = [flags].pack("P").unpack1("J")
      indexes = lines.each_with_index.to_h
      traces << TracePoint.new(*events) do |point|
        index = indexes[point.lineno]
        next unless index && flags.getbyte(index).zero?

        flags.setbyte(index, 1)
        HogwashProbe.tell("ran\t#{source}\t#{first}\t#{point.lineno}\t#{address + index}\n")
      end
      traces.last.enable(target: code)
    end
  end

  begin
    TracePoint.new(:script_compiled) do |point|
      compiled(point.instruction_sequence, point.eval_script)
    rescue StandardError
      @wanted[File.basename(point.instruction_sequence.path).b]&.each { |source, *| tell("unreadable\t#{source}\n") }
    end.enable
    tell("runs\trb\n")
  rescue StandardError, NotImplementedError
    # The program must go on, with or without lines.
  end
end
